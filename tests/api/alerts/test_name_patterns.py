"""The names in rules and silences cost an alert little, however many they are."""

import pytest

from tests.api.resources.plans import API, errors, send


async def test_only_names_with_wildcards_are_matched_as_patterns(api, monkeypatch):
    tried = set()
    monkeypatch.setattr(
        "tocsin.domain.alerts.rules_and_silences.fnmatchcase", lambda _, pattern: tried.add(pattern)
    )
    await api.ask("PUT", f"{API}/rules/a", status=201, json={"when": {"names": ["load", "db-*"]}})
    rule = {"when": {"names": ["feed"]}, "severity": "info"}
    await api.ask("PUT", f"{API}/rules/b", status=201, json=rule)
    await api.ask("PUT", f"{API}/monitors/feed", status=201, json={})
    await api.ask("POST", f"{API}/monitors/feed/reports", status=202, json={"status": "failed"})
    (incident,) = (await api.get(f"{API}/incidents"))["items"]
    assert (incident["severity"], tried) == ("info", {"db-*"})


@pytest.mark.parametrize("kind", ["rules", "silences"])
async def test_wildcards_beyond_the_limit_can_be_kept_but_not_added(api, monkeypatch, kind):
    def selecting(*names):
        return {"when": {"names": names}}

    await api.ask("PUT", f"{API}/{kind}/a", status=201, json=selecting("a*", "b*", "c*"))
    monkeypatch.setattr("tocsin.services.alerts.rules_and_silences.MAX_PATTERNS", 2)
    await api.ask("PUT", f"{API}/{kind}/a", json=selecting("a*", "b*", "d*", "exact"))
    refused = await api.problems("PUT", f"{API}/{kind}/b", json=selecting("e*"))
    assert refused == [("when.names", "too_long")]
    await api.ask("PUT", f"{API}/{kind}/a", json=selecting("a*"))
    await api.ask("PUT", f"{API}/{kind}/b", status=201, json=selecting("e*"))


@pytest.mark.parametrize("kind", ["rules", "silences"])
async def test_a_file_with_wildcards_beyond_the_limit_applies_unchanged(api, monkeypatch, kind):
    file = {kind: [{"name": name, "when": {"names": [f"{name}*", f"{name}?"]}} for name in "ab"]}
    await send(api.client, "apply", **file)
    monkeypatch.setattr("tocsin.services.alerts.rules_and_silences.MAX_PATTERNS", 2)
    before = await api.get(f"{API}/{kind}")
    assert errors(await send(api.client, "apply", **file)) == {}
    assert await api.get(f"{API}/{kind}") == before
    assert "b?" in (await api.client.get(f"{API}/export")).text
