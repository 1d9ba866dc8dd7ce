"""An alert decodes only the rules and silences of its namespace that have changed."""

from dataclasses import replace

import pytest

from tests.api.resources.plans import API, WEBHOOK
from tests.support.store.statement_counts import count_statements
from tocsin.store.port.documents import DocumentKind
from tocsin.store.sql.alerts import policies


@pytest.fixture
def decoded(monkeypatch):
    """The names of the rules that are decoded for a policy."""
    decode, names = policies.rule_from_json, []

    def record(name, data):
        names.append(name)
        return decode(name, data)

    monkeypatch.setattr(policies, "rule_from_json", record)
    return names


async def fail(api, monitor):
    await api.ask("PUT", f"{API}/monitors/{monitor}", status=201, json={})
    await api.ask(
        "POST", f"{API}/monitors/{monitor}/reports", status=202, json={"status": "failed"}
    )


async def test_an_alert_decodes_no_rule_of_another_namespace(api, decoded):
    await api.ask("PUT", f"{API}/rules/mine", status=201, json={})
    (rule,) = await api.store.list_documents("default", DocumentKind.RULE)
    await api.store.put_document(replace(rule, namespace="loud", name="theirs"), if_version=None)
    await fail(api, "feed")
    assert "theirs" not in decoded


async def test_a_rule_is_decoded_again_only_after_an_edit(api, decoded):
    await api.ask("PUT", f"{API}/rules/kept", status=201, json={"when": {"names": ["first"]}})
    await api.ask("PUT", f"{API}/rules/edited", status=201, json={"when": {"names": ["second"]}})
    await fail(api, "first")
    decoded.clear()
    edit = {"when": {"names": ["second"]}, "severity": "info"}
    await api.ask("PUT", f"{API}/rules/edited", json=edit)
    await fail(api, "second")
    assert decoded == ["edited"]
    assert "info" in {item["severity"] for item in (await api.get(f"{API}/incidents"))["items"]}


async def test_a_calendars_silences_are_written_with_one_statement(api):
    await api.ask("PUT", f"{API}/calendars/office", status=201, json={})
    silence = {"recurring": {"cron": "0 3 * * *", "calendar": "office"}, "duration": "1h"}
    for name in "abc":
        await api.ask("PUT", f"{API}/silences/{name}", status=201, json=silence)
    with count_statements() as counts:
        await api.ask("PUT", f"{API}/calendars/office", json={"closed": ["2031-01-02"]})
    assert sum(counts[sql] for sql in counts if sql.startswith("UPDATE documents SET data")) == 1


@pytest.mark.parametrize("store", ["sqlite", "postgres"], indirect=True)
async def test_of_a_large_policy_only_changes_are_read_and_none_is_missed(api, monkeypatch):
    names = [f"{number}{'x' * 90}*" for number in range(100)]
    await api.ask("PUT", f"{API}/rules/large", status=201, json={"when": {"names": names}})
    await api.store.refresh_policies()
    first = await api.store.refresh_policies()
    assert (await api.store.refresh_policies())["default"] is first["default"]
    nightly = {"recurring": {"cron": "0 3 * * *", "calendar": "office"}, "duration": "1h"}
    for method, path, body in (
        ("PUT", "calendars/office", {}),
        ("PUT", "silences/a", nightly),
        ("PUT", "rules/a", {}),
        ("PUT", "channels/a", WEBHOOK),
        ("PUT", "calendars/office", {"closed": ["2031-01-02"]}),
        ("PUT", "rules/a", {"enabled": False}),
        ("PUT", "rules/a", {"severity": "info"}),
        ("DELETE", "silences/a", None),
    ):
        assert (await api.client.request(method, f"{API}/{path}", json=body)).is_success
        updated = await api.store.refresh_policies()
        with monkeypatch.context() as fresh:
            fresh.setattr(api.store._cache, "policies", {})
            assert updated == await api.store.refresh_policies()
