"""What ``tocsin database restore`` does with files, and what it refuses."""

import gzip
import re
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.integration.released.releases import LATEST, read, releases_with
from tests.support.scale import sampled
from tocsin.cli.main import run
from tocsin.store import sqlite


@pytest.fixture(autouse=True)
def backup(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TOCSIN_SECRET_KEY_LOST", "true")
    Path("backup.db").write_bytes(read(LATEST, "sqlite.db"))
    return Path("backup.db")


@pytest.fixture
def tocsin(capsys):
    def command(*words, code=0):
        ended = run(["database", *words])
        output = " ".join("".join(capsys.readouterr()).split())
        assert ended == code, output
        return output

    return command


def files():
    return {path.name: path.read_bytes() for path in Path().iterdir()}


def count_jobs(file):
    with closing(sqlite3.connect(file)) as conn:
        return conn.execute("SELECT count(*) FROM jobs").fetchone()[0]


@pytest.mark.parametrize("release", sampled(releases_with("sqlite.db"), LATEST))
def test_it_keeps_a_damaged_database_with_its_log_and_leaves_the_backup_alone(
    tocsin, backup, release
):
    backup.write_bytes(read(release, "sqlite.db"))
    for end in ("", "-wal", "-shm"):
        Path(f"tocsin.db{end}").write_text(f"damaged{end}")
    assert "sign-in#key=tcs_" in tocsin("restore", "backup.db")
    kept = sorted(Path().glob("tocsin.db.replaced-*"))
    assert [path.read_text() for path in kept] == ["damaged", "damaged-wal"]
    assert files().keys() == {"backup.db", "tocsin.db", *(path.name for path in kept)}
    assert backup.read_bytes() == read(release, "sqlite.db")
    assert count_jobs("tocsin.db") == count_jobs(backup) > 0
    assert Path("tocsin.db").stat().st_mode & 0o777 == 0o600
    assert "released" in tocsin("release", "--yes", "--database", "sqlite:///tocsin.db")
    assert "not held" in tocsin("release", "--yes", "--database", "sqlite:///tocsin.db")


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (gzip.compress, "unpack it if it is compressed"),
        (lambda data: data[: len(data) // 2], "choose an earlier backup"),
        (lambda _: b"", "has no tables of Tocsin"),
    ],
    ids=["compressed", "truncated", "empty"],
)
def test_an_unusable_backup_changes_nothing(tocsin, backup, content, message):
    backup.write_bytes(content(backup.read_bytes()))
    Path("tocsin.db").write_text("the present one")
    before = files()
    assert message in tocsin("restore", "backup.db", code=1)
    assert files() == before


def test_without_the_master_key_it_names_the_key_and_changes_nothing(tocsin, monkeypatch):
    monkeypatch.delenv("TOCSIN_SECRET_KEY_LOST")
    before = files()
    assert f"{Path.cwd()}/tocsin.db.key" in tocsin("restore", "backup.db", code=1)
    assert files() == before


def test_a_log_beside_a_damaged_file_is_named(tocsin):
    for end in ("", "-wal"):
        Path(f"tocsin.db{end}").write_bytes(b"damaged" * 1_000)
    assert "tocsin.db-wal" in tocsin("hold", code=1)


def test_a_backup_without_jobs_and_monitors_is_pointed_out(tocsin):
    assert "no job and no monitor" not in tocsin("restore", "backup.db")
    sqlite.migrate("copied.db")
    output = tocsin("restore", "copied.db")
    assert "no job and no monitor" in output
    assert "a backup of" not in output


def test_a_release_names_each_namespace_that_has_work_to_check(tocsin, backup):
    with closing(sqlite3.connect(backup)) as conn, conn:
        conn.execute(
            "UPDATE jobs SET namespace = 'pay', spec = json_set(spec, '$.delivery', 'at_most_once')"
            " WHERE id = (SELECT job_id FROM timers ORDER BY fire_at LIMIT 1)"
        )
    tocsin("restore", "backup.db")
    output = tocsin("release", "--yes", "--database", "sqlite:///tocsin.db")
    assert "tocsin undone --namespace pay" in output


def test_the_preview_says_what_is_lost_and_what_runs_next(tocsin, backup):
    with closing(sqlite3.connect(backup)) as conn, conn:
        conn.execute("UPDATE jobs SET spec = json_set(spec, '$.delivery', 'at_most_once')")
    tocsin("restore", "backup.db")
    output = tocsin("release", "--dry-run", "--database", "sqlite:///tocsin.db")
    assert "skips and marks since the backup are lost" in output
    assert "passwords and second factors" in output
    assert re.search(r"next 24 hours\. Stop any that you had cancelled: \S+ \w+ \d{4}-", output)


def test_a_backup_of_another_user_is_refused_with_the_cure(tocsin, backup, monkeypatch):
    # Root, who runs the tests in containers, may read everything.
    monkeypatch.setattr("os.access", lambda path, _: Path(path).name != "backup.db")
    monkeypatch.setattr("os.getuid", lambda: 10001)
    assert f"chown 10001 {backup.absolute()}" in tocsin("restore", "backup.db", code=1)
    assert files().keys() == {"backup.db"}
