"""Credentials in free text, and the line that summarises an error."""

import subprocess
import sys

import pytest

from tocsin.domain.executions.error_line import summary_line
from tocsin.domain.secrets.credential_patterns import mask_credentials


@pytest.mark.parametrize(
    "template",
    [
        "cannot connect to postgres://app:%s@db:5432/app: timeout",
        "redis://:%s@cache/0 and smtp://me@example.com:%s@mail",
        "https://%s@git.example/repo.git",
        "GET https://api.example/v1?day=1&access_token=%s&page=2 failed",
        "https://blob.example/a?sig=%s#part",
        "https://hooks.slack.com/services/%s returned 404",
        "https://discord.com/api/webhooks/12/%s",
        "> Authorization: Bearer %s\n> Accept: */*",
        "{'Authorization': 'Basic %s', 'Accept': 'text/plain'}",
        '{"user": "app", "password": "%s", "port": 1}',
        r'{"body": "{\"client_secret\":\"%s\"}"}',
        "+ PGPASSWORD=%s pg_dump app",
        "export AWS_SECRET_ACCESS_KEY='%s'",
        "aws_secret_access_key = %s",
        "Server=db;Pwd=%s",
        "restic --password %s backup",
        "X-Api-Key: %s",
        "password: %s",
        "+ curl -fsS -u app:%s https://api.example",
        "+ mysqldump -P3306 -u root -p%s app",
        "-----BEGIN RSA PRIVATE KEY-----%s-----END RSA PRIVATE KEY-----",
    ],
)
def test_only_the_credential_is_masked(template):
    masked = template.replace("%s", "***")
    assert mask_credentials(template.replace("%s", "s3cr3tV4lue0123456789")) == masked
    assert mask_credentials(masked) == masked


@pytest.mark.parametrize("password", ["p@ss", "a/b#c?d", "x:y", "1234", "pä'ß", "t" * 3_000])
def test_url_passwords_need_not_be_escaped(password):
    assert mask_credentials(f"amqp://app:{password}@mq/v") == "amqp://app:***@mq/v"


@pytest.mark.parametrize("token", ["xoxb-12-34-abcdefgh", "eyJhbGciOiJI.eyJzdWIiOiIx.c2ln"])
def test_vendor_tokens_are_masked_anywhere(token):
    assert mask_credentials(f"rejected {token}, giving up") == "rejected ***, giving up"


@pytest.mark.parametrize(
    "text",
    [
        "invalid token: expired",
        'password authentication failed for user "app"',
        "Access denied for user 'app'@'db' (using password: YES)",
        "cat: /etc/passwd: Permission denied",
        "https://registry.example:8443/image@sha256:abc",
        "http://[::1]:80/users/me@example.com",
        "ssh://git@git.example/repo",
        "PWD=/srv/app max_tokens=100",
        "https://api.example/?token={{ secret.API }}",
        "Authorization: Bearer {{ secret.API }}",
    ],
)
def test_ordinary_errors_are_unchanged(text):
    assert mask_credentials(text) == text


@pytest.mark.parametrize(
    "program",
    [
        "raise OSError('disk full')",
        "raise OSError('disk full\\nsee the manual')",
        "try: 1 / 0\nexcept Exception: raise OSError('disk full')",
        "try: raise OSError('disk full')\nexcept OSError as e: raise ExceptionGroup('tasks', [e])",
    ],
)
def test_a_traceback_is_summarised_by_its_exception(program):
    run = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=False
    )
    assert summary_line(f"starting\n{run.stderr}cleaning up\n") == "OSError: disk full"


def test_other_errors_are_summarised_by_their_first_line():
    assert summary_line("\n Error:  token=abc\n    at main (a.js:1)") == "Error: token=***"
    assert summary_line(" \n") == ""
