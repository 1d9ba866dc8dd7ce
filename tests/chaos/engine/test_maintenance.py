"""Fires continue during maintenance, and with few open files."""

import shutil
import sqlite3
from contextlib import closing

import pytest

from tests.chaos.engine.evidence import check_gapless
from tests.cli.database.free_pages import WASTE
from tests.support.processes.cluster import LONG_LEASES
from tests.support.processes.preludes import limit_open_files, prelude
from tests.support.processes.process import now_ms, rfc3339, wait_until
from tests.support.processes.replicas import command


@pytest.mark.exhaustive
def test_a_node_fires_through_a_backup_and_a_compaction(node, receiver, tmp_path):
    made = node(env=LONG_LEASES)
    with closing(sqlite3.connect(made.database)) as conn:
        conn.executescript(WASTE.replace("2000)\n", "50000)\n"))
    size = made.database.stat().st_size
    made.start().create([{"schedule": {"every": "1s"}, "target": {"url": receiver.url()}}])
    for words in (("backup", str(tmp_path / "backup.db")), ("compact",)):
        result = command(made, "database", *words, "--database", made.database_url())
        assert result.returncode == 0, result.stdout
        receiver.wait_for(receiver.count() + 1)
    end = now_ms() - 1_000
    assert made.terminate() == 0
    assert made.database.stat().st_size < size / 10
    rows = made.rows().executions()
    assert {row.state for row in rows if row.fire_time <= end} == {"succeeded"}
    check_gapless(rows, step=1_000, until=end)
    shutil.copy(f"{made.database}.key", tmp_path / "backup.db.key")
    restored = node(database=tmp_path / "backup.db").start()
    assert len(restored.get("/jobs")["items"]) == 1


@pytest.mark.exhaustive
@pytest.mark.needs("linux")
def test_calls_wait_when_open_files_are_few(node, receiver):
    made = node(env=LONG_LEASES | prelude(limit_open_files, 256)).start()
    job = {
        "schedule": {"at": rfc3339(now_ms())},
        "target": {"url": receiver.url("/slow?ms=500")},
        "retry": {"max_attempts": 1},
    }
    made.create([job] * 400)
    rows = made.rows()
    wait_until(lambda: not rows.timers() and not rows.unfinished(), "all calls have ended")
    assert [row.state for row in rows.executions()] == ["succeeded"] * 400
    assert any(made.events("open_files.low"))
