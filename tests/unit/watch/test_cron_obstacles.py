"""The reasons in cron's log. The messages are those of Debian 12's cron and of cronie 1.7.2."""

import pytest

from tocsin.standalone.cron import crontabs
from tocsin.standalone.watch.cron_obstacles import CronObstacles
from tocsin.standalone.watch.entries import Entry

IGNORED = "cron ignores the whole file, because a line has a bad day-of-month"
AGED = "pam_unix(cron:account): expired password for user ann (password aged)"


def line(place="crontab of ann", user="ann"):
    return Entry("", place, {"description": "line 1", "schedule": {}}, user=user)


def log(obstacles, text, *, at=0, uid="0"):
    obstacles.read({"MESSAGE": text, "_UID": uid, "__REALTIME_TIMESTAMP": str(int(at * 1e6))})
    return obstacles


def describe(obstacles, *lines):
    return [entry.fields["description"] for entry in obstacles.explain(lines)]


@pytest.fixture
def crontab(tmp_path, monkeypatch):
    monkeypatch.setattr(crontabs, "_find_spool", lambda: tmp_path)
    (tmp_path / "ann").touch()
    return tmp_path / "ann"


@pytest.mark.parametrize(
    ("text", "expired"),
    [
        (AGED, "password"),
        ("pam_unix(cronie:account): expired password for user ann (root enforced)", "password"),
        ("pam_unix(cron:account): account ann has expired (account expired)", "account"),
        ("pam_unix(cronie:account): account ann has expired (account expired)", "account"),
    ],
)
def test_the_lines_of_an_expired_user_say_so_until_cron_starts_one(text, expired):
    obstacles = log(log(CronObstacles(), text), "(bob) CMD (work)")
    reason = f"cron refused the last job of ann, whose {expired} had expired; see chage -l ann"
    lines = [line(), line("/etc/crontab"), line("/etc/crontab", "bob")]
    assert describe(obstacles, *lines) == [f"line 1; {reason}", f"line 1; {reason}", "line 1"]
    assert obstacles.list_problems(lines, []) == []
    assert describe(log(obstacles, "(ann) CMD ([8] work)"), line()) == ["line 1"]


@pytest.mark.parametrize("is_system", [True, False])
def test_a_file_is_ignored_until_it_changes(crontab, is_system):
    name, place = (str(crontab),) * 2 if is_system else ("crontab for user ann", "crontab of ann")
    text, lines = f"Error: bad day-of-month; while reading {name}", [line(place), line("/other")]
    obstacles = log(CronObstacles(), text, at=crontab.stat().st_ctime + 1)
    assert describe(obstacles, *lines) == [f"line 1; {IGNORED}", "line 1"]
    assert obstacles.list_problems(lines, ["cron is not running"]) == [f"{place}: {IGNORED}"]
    assert obstacles.list_problems(lines, [f"{place}: cron may ignore it"]) == []
    assert obstacles.list_problems(lines[1:], []) == []
    assert log(obstacles, text, at=crontab.stat().st_ctime - 1).list_problems(lines, []) == []
    crontab.unlink()
    assert obstacles.list_problems(lines, []) == []


@pytest.mark.parametrize(
    ("text", "uid"),
    [
        (AGED, "1000"),
        ("Error: bad hour; while reading crontab for user ann", "1000"),
        ("Error: bad username; while reading crontab for user ann", "0"),
        ("(CRON) bad hour (/var/spool/cron/crontabs/ann)", "0"),
    ],
)
def test_other_messages_give_no_reason(crontab, text, uid):
    obstacles = log(CronObstacles(), text, at=crontab.stat().st_ctime + 1, uid=uid)
    assert describe(obstacles, line()) == ["line 1"]
