"""What 0.8.0 has left unannounced is announced after the upgrade.

It wrote ``waiting.db``, and had sent only "Failed: extract". After the repair of ``extract``, its
child ``load`` has failed. One run of ``sync`` has failed, which blocks ``index`` and the nightly
``export``.
"""

from types import SimpleNamespace
from uuid import uuid4

from tests.integration.released.releases import read
from tests.support.build import MINUTE
from tocsin.store import migrations
from tocsin.store.sqlite import SqliteStore, migrate

STOPPED_AT = 1_799_720_170_000


async def test_children_that_have_waited_are_announced_at_the_first_sweep(tmp_path, monkeypatch):
    path, now = tmp_path / "tocsin.db", STOPPED_AT + MINUTE
    path.write_bytes(read("0044-2", "waiting.db"))
    # The old node's lease has ended by this clock, but perhaps not by the real one.
    monkeypatch.setattr(migrations, "time", SimpleNamespace(time_ns=lambda: now * 1_000_000))
    migrate(str(path))
    store = SqliteStore(path)
    await store.open()
    await store.reconcile_alerts(now, full=False)
    await store.process_alerts(now=now)
    named = set()
    for at in (now, now + MINUTE):
        for message in await store.claim_messages(str(uuid4()), now=at, until=at + 1, limit=1):
            assert message.parts[0].entry.pending in {"opened", "grew"}
            named |= {subject.name for part in message.parts for subject in part.view.subjects}
    await store.close()
    assert {"load", "export"} <= named
