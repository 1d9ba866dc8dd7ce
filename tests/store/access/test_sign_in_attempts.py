"""Counters of attempts to sign in, and their audit entries."""

from tocsin.domain.access.audit import ANONYMOUS, AuditEntry, AuditSubject
from tocsin.domain.instant import HOUR
from tocsin.store.port import AuditQuery

NOW = 1_800_000_000_000


async def test_only_a_counted_attempt_is_audited(store):
    for number in range(3):
        entry = AuditEntry(
            id=f"01a00000-0000-7000-8000-00000000000{number}",
            at=NOW,
            actor=ANONYMOUS,
            action="person.fail_sign_in",
            subject=AuditSubject(type="person"),
            namespace="shop",
        )
        await store.take_attempt({"a": 2}, now=NOW, window=HOUR, audit=[entry])
    assert len((await store.list_audit(AuditQuery(namespace="shop", limit=10))).items) == 2


async def test_attempts_are_counted_until_their_window_ends(store):
    for _ in range(2):
        await store.take_attempt({"a": 5, "b": 5}, now=NOW, window=HOUR)
    assert await store.count_attempts(["a", "unknown"], now=NOW) == {"a": 2}
    assert await store.count_attempts(["a"], now=NOW + HOUR) == {}
