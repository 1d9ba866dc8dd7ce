"""Imported ``curl`` and ``wget`` lines send the same requests as the real programs."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from random import Random
from typing import Any

import pytest

from tests.support.delivery.http_server import serving_http
from tests.support.scale import SCALE
from tocsin.importers.errors import Untranslatable
from tocsin.importers.references import require_resolved
from tocsin.importers.shell.command import parse_script_call
from tocsin.importers.shell.parser import WordExpander, parse_script

NOT_OWNED = {"accept", "host", "user-agent", "accept-encoding", "connection", "content-length"}
"""Headers that the programs add of themselves."""


@contextmanager
def receiving() -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """A receiver on a port of its own, and what it was sent."""
    seen: list[dict[str, Any]] = []

    class Handler(BaseHTTPRequestHandler):
        def handle_one(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length") or 0)).decode()
            headers = {name.lower(): value for name, value in self.headers.items()}
            own = {name: value for name, value in headers.items() if name not in NOT_OWNED}
            seen.append(
                {"method": self.command, "path": self.path, "headers": own, "body": body or None}
            )
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        do_GET = do_POST = do_PUT = do_HEAD = do_DELETE = handle_one  # noqa: N815

        def log_message(self, *_: object) -> None:
            pass

    with serving_http(Handler) as port:
        yield f"http://127.0.0.1:{port}", seen


@pytest.mark.needs("curl", "wget")
@pytest.mark.parametrize(
    "command",
    [
        "curl -fsS HOST/a >/dev/null 2>&1",
        'curl -s "HOST/a?task=x&token=b"',
        "curl -s -X POST -H 'X-Team: ops' -d '{\"day\":\"today\"}' HOST/close # at night",
        "curl -sXPUT -H 'Content-Type: application/json' --data-raw '@{}' HOST/a",
        "curl -s -d a=1 -d b=2 HOST",
        "#!/bin/sh\nset -eu\n\nexec curl -s \\\n  -d a=\\\n1 HOST/a#b\n# done\n",
        "curl -s --json '{\"a\": 1}' HOST/a",
        'curl -sG --data-urlencode "day=a b&c" -d x=1 HOST/a?y=2',
        "curl -sI HOST/a",
        "curl -s -A 'me' -b 'a=b' -e http://here.example HOST/a",
        "curl -s $OPTIONS_URL",
        "C='curl -s' O='-m 10  -XPUT'; $C $O HOST/a && echo ok",
        'echo "at $(date)"; curl -s HOST/a 2>&1 | cat || { echo failed; exit 1; }',
        "export P=a; WORD=new; sh -c 'curl -s HOST/$P/$WORD'",
        "E=; curl -s $E HOST/${E:-a}/${WORD:-b}",
        "curl -s -H 'Content-Type:' -H 'X-Empty;' -d a HOST/a",
        "curl -s -e http://a.example -H 'referer: b' HOST/a",
        "curl -sG -H 'Content-Type: text/plain' -d a=1 HOST/a",
        'curl -s -H "X-Word: ${WORD}" \'HOST/a\'"$WORD"/b',
        "wget -q -O- HOST/a",
        "wget -qO /dev/null --header='X-Team: ops' --post-data='a=1' HOST/a",
        "wget -q --method=DELETE -O - HOST/a",
        "sh -c 'curl -s HOST/a >/dev/null'",
    ],
)
def test_an_imported_call_equals_the_request_of_the_real_program(command: str) -> None:
    with receiving() as (address, seen):
        line = command.replace("HOST", address)
        variables = {"WORD": "it", "OPTIONS_URL": f"{address}/set"}
        subprocess.run(["sh", "-c", line], env=variables | {"PATH": os.environ["PATH"]}, check=True)
        call = parse_script_call(line, variables)
    assert call is not None
    (sent,) = seen
    url = call.target["url"].removeprefix(address) or "/"
    headers = {name.lower(): value for name, value in call.target.get("headers", {}).items()}
    expected = {name: value for name, value in headers.items() if name not in NOT_OWNED}
    assert sent == {
        "method": call.target["method"],
        "path": url,
        "headers": expected,
        "body": call.target.get("body_text"),
    }


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        (
            "curl http://a.example/x?a=1&b=2",
            "an unquoted '&' ends the command; quote the URL if it is part of it",
        ),
        ("curl http://a.example | mail root", "it also runs 'mail'"),
        ("curl http://a.example && rm x", "it also runs 'rm'"),
        ("curl http://a.example http://b.example", "it requests 2 URLs"),
        ("curl -d @/tmp/body http://a.example", "its body is in the file /tmp/body"),
        ("curl -o /tmp/page http://a.example", "it writes the file /tmp/page"),
        ("curl -F a=b http://a.example", "it uploads a form (-F)"),
        ("curl http://a.example > /var/www/catalog.xml", "it writes the file /var/www/catalog.xml"),
        ("curl http://a.example | tee -a prices.csv", "it writes the file prices.csv"),
        ("curl http://a.example && date > /run/done", "it writes the file /run/done"),
        ("wget -q http://a.example/prices.csv", "it writes the file prices.csv"),
        ("curl http://a.example && echo $(rm x)", "it computes $(rm x) on each run"),
        ("curl http://a.example && curl http://b.example", "it makes more than one request"),
        ("backup.sh && curl http://a.example", "it also runs 'backup.sh'"),
        ("true || curl http://a.example", "it has '||' before the request"),
        ("curl http://a.example | jq -e .ok", "it checks the response with jq"),
        ("curl -H 'A: 1' -H 'a: 2' http://a.example", "it sends the header a twice"),
        ("nice " * 21 + "curl http://a.example", "it nests more than 20 wrapper commands"),
        (
            'curl "http://a.example/$(date)"',
            "its request is computed on each run; for a date, write the job with {{ fire_time }}",
        ),
        ("curl --proxy x http://a.example", "--proxy has no equivalent"),
        ("curl -m soon http://a.example", "--max-time must be a number of seconds, not soon"),
        ("set -e\ncurl http://a.example # first\nrm x", "it also runs 'rm'"),
        ("curl -m inf http://a.example", "--max-time must be a number of seconds, not inf"),
        ("curl 'http://a.example/[1-3]'", "curl expands [1-3] in its URL"),
        ("timeout 60 docker exec shop curl http://a.example", "it also runs 'docker'"),
        ("flock /tmp/lock ssh web1 curl https://a.example", "it also runs 'ssh'"),
        ("curl -X", "-X has no value"),
        ("curl", "it has no URL"),
        ("wget -O /tmp/page http://a.example", "it writes the file /tmp/page"),
        ("wget -i list.txt", "-i has no equivalent"),
    ],
)
def test_a_command_that_does_more_than_a_call_is_reported(command: str, reason: str) -> None:
    with pytest.raises(Untranslatable) as found:
        parse_script_call(command, {})
    assert str(found.value) == reason


def test_other_commands_are_not_imported_as_calls() -> None:
    for command in ("/opt/backup.sh", "cd /srv; ./run", ""):
        assert parse_script_call(command, {}) is None


def test_time_limits_redirects_and_retries_are_imported() -> None:
    call = parse_script_call("curl -fsSL -m 10 --retry 2 --retry-delay 5 https://a.example", {})
    assert call is not None
    assert call.target["timeout"] == "10s"
    assert call.target["redirects"] == 10
    assert call.retry == {
        "max_attempts": 3,
        "on": ["timeout", "408", "429", "500", "502-504"],
        "initial": "5s",
        "factor": 1,
    }


@pytest.mark.parametrize(
    ("command", "timeout", "overlap"),
    [
        ("timeout 90 curl https://a.example", "90s", None),
        ("/usr/bin/timeout -k 5 2m curl https://a.example", "2m", None),
        ("flock -n /tmp/lock curl -m 5 https://a.example", "5s", "skip"),
        ("flock /tmp/lock timeout 1h curl https://a.example", "1h", "queue"),
        ("nice -n 10 flock -xn /tmp/lock -c 'curl -m 5 https://a.example'", "5s", "skip"),
        ("chronic bash -euo pipefail -c 'curl -m 5 https://a.example || exit 1'", "5s", None),
        ("timeout 600 curl -m 10 https://a.example", "10s", None),
        ("timeout 1.5 curl -m 10 https://a.example", "1.5s", None),
        ("nice -n 10 curl -m 5 https://a.example", "5s", None),
    ],
)
def test_wrappers_set_the_timeout_and_overlap(
    command: str, timeout: str | None, overlap: str | None
) -> None:
    call = parse_script_call(command, {})
    found = (None, None) if call is None else (call.target["timeout"], call.overlap)
    assert found == (timeout, overlap)


WORD_PIECES = (
    "a",
    "é",
    " ",
    " ",
    "'",
    '"',
    "\\",
    "\\\n",
    "$A",
    "${A}",
    "$E",
    "${E:-d}",
    '"$A"',
    "''",
    "#",
    "=",
    "{",
    "}",
    "$ ",
)


def test_random_words_expand_as_in_a_real_shell(tmp_path):
    random, variables, compared = Random(1), {"A": " x  'y' ", "E": "", "Aa": "", "Ea": "z"}, 0
    for _ in range(round(400 * SCALE)):
        script = "printf '%s\\0' first " + "".join(
            random.choices(WORD_PIECES, k=random.randint(1, 7))
        )
        try:
            (command,) = parse_script(script)
            words = [
                one
                for word in command.words[2:]
                for one in WordExpander(variables).expand_and_split(word)
            ]
            require_resolved("".join(words), "it")
        except Untranslatable, ValueError:
            continue
        real = subprocess.run(
            ["/bin/sh", "-c", script], env=variables, cwd=tmp_path, capture_output=True, check=True
        )
        assert words == real.stdout.decode().split("\0")[:-1], script
        compared += 1
    assert compared > 100 * SCALE


ENDINGS = (
    " && echo ok",
    " || true",
    " || echo no",
    " || exit 1",
    " || false",
    "; echo done",
    "; exit $?",
    "\nexit 0",
    " || { echo no; exit 1; }",
    " || {\necho no\n}",
    " && { echo a; echo b; }",
)


@pytest.mark.slow
def test_a_failed_request_fails_the_script_when_it_does_in_a_real_shell():
    random = Random(1)
    for _ in range(round(200 * SCALE)):
        script = random.choice(["", "set -e; ", "set -eo pipefail\n", "set -o pipefail; "])
        script += "curl -f a.example" + random.choice(["", " | cat"])
        script += "".join(random.choices(ENDINGS, k=random.randint(0, 3)))
        real = subprocess.run(
            ["bash", "-c", f"curl() {{ return 22; }}; {script}"], capture_output=True, check=False
        )
        assert bool(parse_script_call(script, {}).fails_on) == bool(real.returncode), script
