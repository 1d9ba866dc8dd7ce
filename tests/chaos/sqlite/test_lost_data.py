"""Lost data is never taken for a first start, nor an open file for a stored one."""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.processes.process import KEY, clean_environment, run_tocsin, wait_until
from tests.support.standalone.runner_host import small_disk
from tests.support.store.damage import break_table

JOB = {"schedule": {"at": "2100-01-01T00:00:00Z"}, "target": {"log": "here"}}


@pytest.fixture
def server(node, tmp_path):
    """A node that is not started, with its data in a folder of its own."""
    (tmp_path / "data").mkdir()
    (tmp_path / "home").mkdir()
    return node(database=tmp_path / "data" / "tocsin.db", env={"HOME": str(tmp_path / "home")})


def command(server, *words, code=0):
    address = {"TOCSIN_SERVER": f"http://127.0.0.1:{server.port}", "TOCSIN_KEY": KEY}
    ended = run_tocsin(*map(str, words), env=clean_environment(server.env | address))
    assert code is None or ended.returncode == code, ended.stdout
    return " ".join(ended.stdout.split())


def add_job(server, name="pay", expect=201):
    return server.post("/jobs", {"name": name, **JOB}, expect=expect)


def add_channel(server, receiver):
    channel = {"kind": "webhook", "default": True, "settings": {"url": receiver.url("/ok")}}
    server.client.put("/api/v1/channels/ops", json=channel).raise_for_status()


def restart(server):
    """A node looks for a due backup at its start, and then each minute."""
    assert server.terminate() == 0
    server.start()


def daily_backups(server):
    return sorted(server.database.parent.glob("tocsin.db.daily-*Z"))


def doctor_on_backups(server):
    checks = server.post("/doctor", {}, expect=200)["checks"]
    return json.dumps(next(check for check in checks if check["name"] == "backups"))


def test_two_daily_backups_are_kept_beside_the_database(server):
    add_job(server.start())
    old = [Path(f"{server.database}.daily-2001010{day}T000000Z") for day in (1, 2)]
    mine = server.database.with_name("tocsin-20010101T000000Z.db")
    for file in (*old, mine):
        file.touch()
    restart(server)
    wait_until(lambda: not old[0].exists(), "the oldest backup is replaced")
    kept, newest = daily_backups(server)
    assert (kept, mine.exists(), newest.stat().st_mode & 0o077) == (old[1], True, 0)
    assert f"the newest is {newest}" in doctor_on_backups(server)


@pytest.mark.parametrize("setting", [{"TOCSIN_BACKUP_DIR": "off"}, {"TOCSIN_DEMO": "true"}])
def test_off_and_the_demonstration_make_none(server, setting):
    server.env |= setting
    add_job(server.start())
    restart(server)
    assert "this node makes none" in doctor_on_backups(server)
    assert daily_backups(server) == []


@pytest.mark.needs("linux", "root")
@pytest.mark.parametrize(
    ("megabytes", "kept", "problems"),
    [
        pytest.param(600, 2, set(), id="a small disk has its backups"),
        pytest.param(200, 0, {"backup_failing", "disk_low"}, id="a full one says that it has none"),
    ],
)
def test_backups_give_way_only_with_a_warning(server, megabytes, kept, problems):
    def list_problems():
        return {problem["kind"]: problem for problem in server.get("/alerting")["problems"]}

    server.database.parent.rmdir()
    with small_disk(server.database.parent, megabytes=megabytes):
        add_job(server.start())
        Path(f"{server.database}.daily-20010101T000000Z").touch()
        restart(server)
        wait_until(lambda: len(daily_backups(server)) == kept, "the backups are made or deleted")
        wait_until(lambda: set(list_problems()) == problems, "the problems are known")
        if problems:
            assert "daily backups beside it are deleted" in str(list_problems()["disk_low"])
            assert "does not fit" in doctor_on_backups(server)
        add_job(server, "more")
        assert server.terminate() == 0


@pytest.mark.parametrize(
    ("loss", "left"),
    [
        pytest.param(Path.unlink, "key", id="the key file shows that there was a database"),
        pytest.param(lambda file: file.write_bytes(b""), "key", id="an empty file is no better"),
        pytest.param(Path.unlink, "beside", id="so does a backup beside it"),
        pytest.param(Path.unlink, "directory", id="or one in its backup directory"),
    ],
)
def test_a_lost_database_is_refused_until_it_is_restored_or_given_up(server, tmp_path, loss, left):
    if left != "key":
        server.env |= {"TOCSIN_SECRET_KEY": "ab" * 32}
    folders = {"key": "off", "directory": str(tmp_path / "backups")}
    server.env |= {"TOCSIN_BACKUP_DIR": folders[left]} if left in folders else {}
    add_job(server.start())
    if left != "key":
        restart(server)
        wait_until(lambda: any(server.events("backup.made")), "a backup is made")
    assert server.terminate() == 0
    loss(server.database)
    refusal = " ".join(server.run_to_end().output.split())
    assert server.wait() != 0
    assert "to start anew, move the" in refusal
    assert "earlier installation" in command(
        server, "migrate", "--database", server.database_url(), code=None
    )
    if left == "key":
        Path(f"{server.database}.key").unlink()
    else:
        command(server, *shlex.split(re.search("`tocsin (.*?)`", refusal)[1]))
    names = [job["name"] for job in server.start().get("/jobs")["items"]]
    assert names == ([] if left == "key" else ["pay"])


def test_a_key_file_that_is_named_as_prepared_allows_a_first_start(server):
    (key := Path(f"{server.database}.key")).write_text("ab" * 32)
    assert "TOCSIN_SECRET_KEY_FILE" in server.run_to_end().output
    server.env |= {"TOCSIN_SECRET_KEY_FILE": str(key)}
    add_job(server.start())


def replace_by_a_copy(file):
    shutil.copy(file, copy := file.with_name("copy"))
    copy.rename(file)


@pytest.mark.parametrize(
    "loss",
    [
        pytest.param(Path.unlink, id="the database is deleted"),
        pytest.param(replace_by_a_copy, id="another file takes its place"),
        pytest.param(lambda file: Path(f"{file}-wal").unlink(), id="its log is deleted"),
        pytest.param(lambda file: shutil.rmtree(file.parent), id="its folder is deleted"),
    ],
)
def test_a_node_without_its_files_stops_confirming_alerts_and_saves_its_data(
    server, receiver, loss
):
    server.env |= {"TOCSIN_SECRET_KEY": "ab" * 32}
    add_channel(server.start(), receiver)
    add_job(server)
    wait_until(lambda: any(server.events("outage.channels_loaded")), "the channel is known")
    loss(server.database)
    wait_until(lambda: not server.is_ready(), "it is not ready")
    assert "nothing was changed" in add_job(server, "later", expect=503)["detail"]
    wait_until(receiver.count, "it alerts", timeout=59)
    (event,) = server.events("store.lost")
    server.kill()
    if match := re.search("run: tocsin (.*)", event["remedy"]):
        server.database.parent.mkdir(exist_ok=True)
        command(server, *shlex.split(match[1]))
    assert [job["name"] for job in server.start().get("/jobs")["items"]] == ["pay"]


@pytest.mark.slow
def test_a_malformed_file_alerts_at_once_although_the_node_goes_on(server, receiver):
    add_channel(server.start(), receiver)
    wait_until(lambda: any(server.events("outage.channels_loaded")), "the channel is known")
    add_job(server)
    break_table(server.database, "jobs")
    assert server.client.get("/api/v1/jobs/pay").is_server_error
    wait_until(receiver.count, "it alerts", timeout=59)  # An outage alerts after a minute.
    assert server.get("/channels")["items"]
    assert (receiver.count(), len(list(server.events("store.damaged")))) == (1, 1)


def test_what_sqlite_itself_does_to_its_files_is_no_loss(server):
    add_job(server.start())
    url = ("--database", server.database_url())
    command(server, "database", "backup", server.database.with_name("copy.db"), *url)
    command(server, "database", "compact", *url)
    add_job(server, "after")
    restart(server)
    add_job(server, "last")
    assert (server.is_ready(), "store.lost" in server.whole_log()) == (True, False)


def test_a_lost_master_key_alerts_with_the_command_that_saves_it(server, receiver):
    add_channel(server.start(), receiver)
    Path(f"{server.database}.key").unlink()
    (problem,) = wait_until(
        lambda: server.get("/alerting")["problems"], "it is noticed", timeout=59
    )
    wait_until(receiver.count, "it alerts")
    move = shlex.split(re.search("`(mv .*?)`", problem["remedy"])[1])
    assert server.terminate() == 0
    assert move[1] in "".join(server.run_to_end().output.split())
    subprocess.run(move, check=True)
    server.start()
    before = receiver.count()
    server.post("/channels/ops/test", {}, expect=200)
    assert receiver.count() > before


def test_a_backup_that_is_started_is_held_and_alerts_at_once(server, receiver):
    add_channel(server.start(), receiver)
    add_job(server)
    backup = server.database.with_name("copy.db")
    command(server, "database", "backup", backup, "--database", server.database_url())
    assert server.terminate() == 0
    backup.rename(server.database)
    assert server.start().get("/restore")["held"]
    wait_until(receiver.count, "it alerts")
    command(server, "database", "release", "--yes")
    assert not server.get("/restore")["held"]
