"""What the audit log shows of definitions."""

import json
import re
from typing import Any

import pytest

from tests.support.build import NOW
from tocsin.domain.access.audit import JsonText
from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.secrets.credential_patterns import mask_credentials, may_contain_credentials
from tocsin.domain.secrets.redaction import MASK, mask_sensitive, masked_url
from tocsin.importers.references import looks_like_credential
from tocsin.services.common.masking import (
    MAX_AUDIT_BYTES,
    masked_definition,
    masked_diff,
    masked_spec,
)
from tocsin.services.jobs.definitions import JobDefaults, read_definition


@pytest.mark.parametrize(
    "name",
    ["Authorization", "X-Api-Key", "api_key", "apikey", "access_token", "Cookie", "client-secret",
     "password", "Passwd", "private_key", "X-Signature", "key", "pwd", "sig", "credentials",
     "X-Auth", "DB_PASSWD", "DB_PASS", "X-Functions-Key", "deployKey", "GITHUB_PAT", "jwt",
     "appkey", "LICENSEKEY", "SSH_KEY_B64", "ENCRYPTION_KEY_V2"],
)  # fmt: skip
def test_values_of_sensitive_names_are_masked(name: str) -> None:
    assert mask_sensitive({name: "x"}) == {name: MASK}
    assert may_contain_credentials(json.dumps({name: "x"}))
    assert mask_credentials(f"GET /a?b=1&{name}=x") == f"GET /a?b=1&{name}=***"
    assert looks_like_credential(name)
    assert mask_sensitive({"deep": [{name: ["x", {"y": "z"}]}]}) == {
        "deep": [{name: [MASK, {"y": "z"}]}]
    }


@pytest.mark.parametrize(
    "name",
    [
        "X-Team",
        "keyboard",
        "monkey",
        "customer",
        "assignee",
        "id",
        "author",
        "Idempotency-Key",
        "X-Partition-Key",
        "cacheKey",
        "key_id",
        "path",
    ],
)
def test_values_of_ordinary_names_are_not_masked(name: str) -> None:
    assert mask_sensitive({name: "x"}) == {name: "x"}


@pytest.mark.parametrize("value", [None, "", True, "{{ secret.TOKEN }}", "Bearer {{ secret.A }}"])
def test_non_secret_values_are_unchanged(value: Any) -> None:
    assert mask_sensitive({"token": value}) == {"token": value}


@pytest.mark.parametrize(
    "target",
    [
        {"url": "https://a.test/x?page=2", "body": {"customer": 5, "monkey": "x"}},
        {"url": "https://a.test/x?api_key=hidden"},
        {"url": "https://a.test/x?SIG=hidden&key=hidden&pwd=hidden"},
        {"url": "https://a.test/x/hidden1a2b3c4d5e6f7"},
        {"url": "https://a.test/x?%61uth=hidden"},
        {"url": "https://a.test/", "headers": {"Authorization": "hidden"}},
        {"url": "https://a.test/", "headers": {"X-Team": "ops"}},
        {"url": "https://a.test/", "body": {"deep": [{"Key": "hidden", "Sig": "hidden"}]}},
        {"url": "https://a.test/", "body": {"PassWord": "hidden", "pass\u0057ord": "hidden"}},
        {"url": "https://a.test/", "body": {"db": "postgres://app:hidden@db/app"}},
        {"url": "https://a.test/", "body_text": "hidden"},
        {"url": "https://a.test/", "body_base64": "aGlkZGVu"},
        {"url": "https://a.test/", "body": {"private": "hidden", "accessKey": "hidden"}},
    ],
)
def test_fast_and_full_masking_give_the_same_result(target: dict[str, Any]) -> None:
    data = {"schedule": {"every": "1h"}, "target": target}
    spec = read_definition(data, defaults=JobDefaults(), now=NOW).spec
    text = spec_text(spec)
    for written in (text, text.replace("PassWord", "Pass\\u0057ord"), None):
        shown = masked_spec(spec, written)
        found = json.loads(shown) if isinstance(shown, JsonText) else shown
        assert found == masked_definition(json.loads(text))
    assert "hidden" not in str(shown)
    assert "aGlkZGVu" not in str(shown)


def test_a_placeholder_hides_nothing_beside_it() -> None:
    assert mask_sensitive({"token": "{{ secret.A }}hidden"}) == {"token": MASK}


def test_numbers_are_masked_too() -> None:
    assert mask_sensitive({"password": 1234}) == {"password": MASK}


def test_sensitive_url_parameters_are_masked() -> None:
    url = "https://a.test/x?page=2&api_key=hidden&token=&sig=a%3Db"
    shown = masked_definition({"target": {"url": url}})["target"]["url"]
    assert shown == f"https://a.test/x?page=2&api_key={MASK}&token=&sig={MASK}"


@pytest.mark.parametrize(
    "url",
    [
        "https://hooks.test/services/<T024BE7LH>/<B02F4A1K9>/<a8Xk2LmQ0pR7sT4uV9wY1zB3>",
        "https://api.test/<bot110201543:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw>/send",
        "https://ping.test/<0f1c9b8e-7d2a-4c3b-9e1f-5a6b7c8d9e0f>",
        "https://a.test/h/<9f86d081884c7d659a2feaa0c55ad015>",
        "https://a.test/x?k=<a8Xk2LmQ0pR7sT4uV9wY1zB3>&page=2",
        "https://a.test?<a8Xk2LmQ0pR7sT4uV9wY1zB3>",
        "https://a.test/x?%74oken=<hidden>;pwd=<hidden>",
        "https://a.test/x#<a8Xk2LmQ0pR7sT4uV9wY1zB3>",
    ],
)
def test_a_random_looking_token_in_a_url_is_masked(url: str) -> None:
    written = url.replace("<", "").replace(">", "")
    shown = masked_definition({"target": {"url": written}})["target"]["url"]
    assert shown == re.sub("<.*?>", MASK, url)


@pytest.mark.parametrize(
    "path",
    [
        "api/v2/jobs:batch",
        "reports/nightly-report-2026-11-01/run",
        "teams/platform-eu-west-1/hooks/deploy-finished",
        "x?since=2026-11-01T00:00:00Z&limit=100",
        "x/{{ execution_id }}?at={{ fire_time }}&k={{ secret.HOOK2KEY9 }}",
        "2026/11/27/index.html",
        "customers/1234567890/export.csv",
        "SendTheReportToEverybody",
    ],
)
def test_readable_names_in_a_url_are_not_masked(path: str) -> None:
    url = f"https://a8x2b9c4d.internal.test:8443/{path}"
    assert masked_definition({"target": {"url": url}})["target"]["url"] == url


def test_only_changed_fields_are_shown() -> None:
    before = {"a": 1, "b": 2, "target": {"url": "u", "headers": {"Authorization": "old"}}}
    after = {"a": 1, "b": 3, "target": {"url": "u", "headers": {"Authorization": "new"}}, "c": 4}
    hidden = {"url": "u", "headers": {"Authorization": MASK}}
    assert masked_diff(before, after) == (
        {"b": 2, "target": hidden, "c": None},
        {"b": 3, "target": hidden, "c": 4},
    )


def test_a_large_value_is_shown_as_its_size() -> None:
    big = {"rows": ["x" * 100] * 1_000}
    shown = masked_definition({"target": {"url": "u", "body": big}, "metadata": big, "tags": []})
    assert len(str(shown)) < MAX_AUDIT_BYTES
    assert shown["target"]["body"].endswith("bytes of JSON)")
    assert shown["metadata"].endswith("bytes of JSON)")
    text = masked_definition({"target": {"url": "u", "body_text": "x" * 5_000}})
    assert text["target"]["body_text"] == "(5,000 characters)"


def test_masking_does_not_modify_the_definition() -> None:
    given = {"target": {"url": "u", "headers": {"Authorization": "x"}, "body": {"token": "y"}}}
    masked_definition(given)
    assert given == {
        "target": {"url": "u", "headers": {"Authorization": "x"}, "body": {"token": "y"}}
    }


def test_a_segment_of_a_url_is_masked_if_one_of_its_parts_is_random():
    assert masked_url("https://example.com/hook-a1b2c3d4") == "https://example.com/********"


def test_a_body_and_metadata_that_are_too_large_together_are_logged_by_size():
    large, size = ["x" * 8_996], "(9,000 bytes of JSON)"
    masked = masked_definition(
        {"target": {"url": "https://example.com", "body": large}, "metadata": large}
    )
    assert (masked["target"]["body"], masked["metadata"]) == (size, size)
