"""The names in rules and silences have no limit but that of each list, and are never compiled."""

import fnmatch

import pytest

from tests.api.resources.plans import API, errors, send


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["rules", "silences"])
async def test_a_file_with_thousands_of_wildcards_applies(api, kind):
    selecting = [
        {"name": f"n{number}", "when": {"names": [f"{number}-{at}-*" for at in range(100)]}}
        for number in range(25)
    ]
    assert errors(await send(api.client, "apply", **{kind: selecting})) == {}
    assert len((await api.get(f"{API}/{kind}"))["items"]) == 25


async def test_an_alert_compiles_no_pattern(api, monkeypatch):
    monkeypatch.delattr(fnmatch, "translate")
    rule = {"when": {"names": ["db-*", "f[a-e]?d*"]}, "severity": "info"}
    await api.ask("PUT", f"{API}/rules/a", status=201, json=rule)
    await api.ask("PUT", f"{API}/monitors/feed", status=201, json={})
    await api.ask("POST", f"{API}/monitors/feed/reports", status=202, json={"status": "failed"})
    (incident,) = (await api.get(f"{API}/incidents"))["items"]
    assert incident["severity"] == "info"
