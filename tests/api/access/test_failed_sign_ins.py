"""Wrong passwords and lockouts in the audit log."""

from collections import Counter

from tests.api.access.accounts import EMAIL
from tocsin.services.access import passwords
from tocsin.store.port import AuditQuery


async def list_entries(store, action):
    return (await store.list_audit(AuditQuery(namespace=None, action=action, limit=100))).items


async def test_failures_and_a_lockout_are_audited_in_each_namespace_up_to_a_limit(site, store):
    async def guess(times):
        for _ in range(times):
            await site.sign_in(password="guess")
        return [
            Counter(entry.namespace for entry in await list_entries(store, action))
            for action in ("person.fail_sign_in", "person.lock_out")
        ]

    await site.join(EMAIL, "viewer", "shop", "billing")
    await site.sign_in()
    await site.sign_in("nobody@example.com")
    assert await guess(0) == [{}, {}]
    assert await guess(9) == [{"shop": 5, "billing": 5}, {}]
    for times in (1, 3):
        assert await guess(times) == [{"shop": 5, "billing": 5}, {"shop": 1, "billing": 1}]
    site.api.clock.now += passwords.WINDOW
    assert (await guess(1))[0] == {"shop": 6, "billing": 6}
    entry = (await list_entries(store, "person.fail_sign_in"))[0]
    assert (entry.actor.type, entry.subject.name, entry.address) == (
        "anonymous",
        EMAIL,
        "192.0.2.1",
    )


async def test_many_networks_cause_one_entry_for_each_kind_of_lockout(site, store, monkeypatch):
    monkeypatch.setattr(passwords, "PER_ACCOUNT_AND_NETWORK", 1)
    monkeypatch.setattr(passwords, "PER_ACCOUNT", 3)
    await site.join()
    for number in range(5):
        await site.sign_in(EMAIL, "guess", site.browser(f"192.0.2.{number}"))
    entries = await list_entries(store, "person.lock_out")
    assert sorted(entry.after["from"] for entry in entries) == ["all networks", "this network"]
