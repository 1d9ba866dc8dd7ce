"""The names in rules and silences cost an alert little, however many they are."""

import pytest

API = "/api/v1"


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
