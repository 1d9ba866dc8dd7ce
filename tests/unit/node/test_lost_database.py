"""Which backup the refusal of a lost database proposes."""

import os
import sqlite3
from contextlib import closing
from datetime import datetime

import pytest

from tocsin.domain.errors import InvalidInput
from tocsin.node.lost_database import require_database_in_place
from tocsin.node.settings import Settings
from tocsin.store.sql.restores.record import BACKUP_MARK, BackupMark

MONDAY, WEDNESDAY = "a.db.daily-20270104T030000Z", "a.db.daily-20270106T030000Z"
UPGRADE, SAVED = "a.db.before-0.10.0", "a.db.saved-20270105T120000Z"


def write_mark(file, day):
    made_at = int(datetime.fromisoformat(f"{day}T12:00Z").timestamp()) * 1_000
    with closing(sqlite3.connect(file)) as backup, backup:
        backup.execute("CREATE TABLE facts (name, value)")
        mark = BackupMark(made_at, None).encode()
        backup.execute("INSERT INTO facts VALUES (?, ?)", (BACKUP_MARK, mark))


@pytest.mark.parametrize(
    ("names", "upgraded_on"),
    [
        pytest.param([WEDNESDAY, MONDAY], None, id="the newest daily backup"),
        pytest.param([WEDNESDAY, UPGRADE], "2027-01-05", id="not one from an earlier upgrade"),
        pytest.param([UPGRADE, WEDNESDAY], "2027-01-07", id="but one from a later upgrade"),
        pytest.param([MONDAY, UPGRADE], None, id="a backup of unknown age comes last"),
        pytest.param([UPGRADE], None, id="and is better than none"),
        pytest.param([SAVED, MONDAY], None, id="a rescued copy that is newer"),
        pytest.param([WEDNESDAY, SAVED], None, id="not one that is older"),
    ],
)
def test_the_newest_backup_is_proposed_although_it_was_copied_first(tmp_path, names, upgraded_on):
    for copied_at, name in enumerate(names):
        (tmp_path / name).touch()
        if name == UPGRADE and upgraded_on:
            write_mark(tmp_path / name, upgraded_on)
        os.utime(tmp_path / name, (copied_at, copied_at))
    with pytest.raises(InvalidInput) as refusal:
        require_database_in_place(Settings(database=f"sqlite:///{tmp_path}/a.db"))
    assert f"database restore {tmp_path / names[0]} " in str(refusal.value)
