"""A changed line of a crontab does what the line did, whatever shell text it holds."""

import shutil
import subprocess
from pathlib import Path

import pytest
from hypothesis import assume, example, given
from hypothesis import strategies as st

from tests.cli.exec.lab import Lab
from tests.support.scale import examples
from tests.unit.cli.fake_api import FakeApi, api_fixture
from tocsin.importers.discovery.rewrite import MAX_COMMAND_LENGTH, is_simple_command, wrap_command
from tocsin.importers.errors import Untranslatable
from tocsin.importers.names import NameAllocator, name_from_command

api = api_fixture

PASSING = '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done; shift; exec "$@"\n'
"""Runs a command as ``tocsin exec`` does, but reports nothing."""


def as_cron_reads(command: str, *, halves: bool) -> tuple[str, bytes]:
    """The command for the shell and its standard input; ``halves``: of two backslashes one stays.

    Crons differ in that.
    """
    run, at = "", 0
    while at < len(command) and command[at] != "%":
        if command[at] == "\\" and at + 1 < len(command):
            at += 1
            run += "" if command[at] == "%" or (halves and command[at] == "\\") else "\\"
        run += command[at]
        at += 1
    given = command[at + 1 :].replace("%", "\n")
    return run, f"{given}\n".encode() if at < len(command) else b""


def outcome(command: str, *, path: str, halves: bool) -> tuple[int, bytes, dict[str, bytes]]:
    """Exit status, output and files of a command that cron starts in a folder of its own."""
    run, given = as_cron_reads(command, halves=halves)
    folder = Path(path.partition(":")[0]).with_name("home")
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "below").mkdir(parents=True)
    done = subprocess.run(
        ["/bin/sh", "-c", run],
        input=given,
        env={"PATH": path, "HOME": str(folder), "x": "two words"},
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        check=False,
    )
    files = {str(one): one.read_bytes() for one in folder.rglob("*") if one.is_file()}
    return done.returncode, done.stdout, files


@pytest.fixture(scope="module")
def path(tmp_path_factory: pytest.TempPathFactory) -> str:
    folder = tmp_path_factory.mktemp("cron") / "bin"
    folder.mkdir()
    (folder / "tocsin").write_text(PASSING)
    (folder / "tocsin").chmod(0o755)
    return f"{folder}:/usr/bin:/bin"


PIECES = (
    "cat", "echo", "printf", "/bin/echo", "env", "test", "true", "false", "exit 3", "cd below",
    "a", "b", " ", " ", " ", "'", '"', "\\", "\\%", "%", "$x", '"$x"', "$(", ")", "`", "&&", "||",
    "|", ";", "#", "!", "{", "}", "(", "x=a", "*", ">a", ">>b", "<a", "\t", "é", "$?", "-n", "~",
)  # fmt: skip


@pytest.mark.slow
@examples(100)
@given(
    text=st.lists(st.sampled_from(PIECES), min_size=1, max_size=12).map("".join),
    halves=st.booleans(),
)
@example(text="echo it\\'s 100\\% \\\\% in", halves=True)
@example(text="echo 'a;b' \"$x\" >a; cat a", halves=True)
@example(text="cat >a%one%two", halves=True)
@example(text="echo a\\ ", halves=True)
@example(text="x=b env", halves=True)
@example(text="echo $x # 'comment", halves=True)
@example(text='echo "$(cat)"%in', halves=True)
def test_a_changed_command_does_the_same(path: str, text: str, halves: bool) -> None:
    command = text.strip(" \t")
    assume(command)
    changed = wrap_command(command, "x", program="tocsin", shell="/bin/sh")
    expected = outcome(command, path=path, halves=halves)
    assert outcome(changed, path=path, halves=halves) == expected


def test_a_changed_line_does_the_same_under_a_real_monitor(lab: Lab) -> None:
    command = r"echo 100\% && cat > copy && cat copy; exit 3%one%two"
    program = lab.command()[0]
    changed = wrap_command(command, "nightly", program=program, shell="/bin/sh")
    run, given_input = as_cron_reads(changed, halves=False)
    done = subprocess.run(
        ["/bin/sh", "-c", run],
        input=given_input,
        env=lab.environment,
        cwd=lab.kept.parents[2],
        stdout=subprocess.PIPE,
        check=False,
    )
    assert (done.returncode, done.stdout) == (3, b"100%\none\ntwo\n")
    assert lab.reports[1]["message"] == "100%\none\ntwo\n"


@pytest.fixture
def lab(api: FakeApi, tmp_path: Path) -> Lab:
    return Lab(api, tmp_path)


@pytest.mark.parametrize(
    "command",
    ["/opt/x.sh", "x --a=b 'c; d' >> /var/log/x 2>&1", "~/bin/x $HOME </dev/null", "x # a; b"],
)
def test_a_program_with_arguments_needs_no_shell(command: str) -> None:
    assert is_simple_command(command)
    changed = wrap_command(command, "m", program="tocsin", shell="/bin/sh")
    assert changed == f"tocsin exec --monitor m -- {command}"


def test_the_shell_of_the_table_runs_what_needs_one() -> None:
    assert wrap_command("a && b", "m", program="tocsin", shell="/bin/bash") == (
        "tocsin exec --monitor m -- /bin/bash -c 'a && b'"
    )
    assert wrap_command("/opt/x -a", "m", program="tocsin", shell="/usr/bin/fish") == (
        "tocsin exec --monitor m -- /opt/x -a"
    )
    with pytest.raises(Untranslatable, match="its shell is /usr/bin/fish, which quotes"):
        wrap_command("a && b", "m", program="tocsin", shell="/usr/bin/fish")


def test_a_line_that_cron_would_refuse_is_not_made() -> None:
    with pytest.raises(Untranslatable, match="longer than the 998 characters"):
        wrap_command("x" * MAX_COMMAND_LENGTH, "m", program="tocsin", shell="/bin/sh")


@pytest.mark.parametrize(
    ("command", "name_hint"),
    [
        ("cd /var/www && php artisan schedule:run", "artisan-schedule:run"),
        ("mysqldump a | gzip > /b/$(date +\\%F).gz", "mysqldump"),
        ("A=1 /usr/bin/flock -n /tmp/l -c '/opt/sync.py x'", "sync"),
        ("nice -n 19 ionice -c3 /usr/local/bin/backup.sh --all", "backup"),
        ("test -x /a || ( cd / && run-parts --report /etc/cron.daily )", "cron.daily"),
        ("[ -x /a ] && if [ ! -d /run ]; then /usr/lib/php/sessionclean; fi", "sessionclean"),
        ("curl -s https://example.com/?token=secret", "example"),
        ("curl -o /var/www/feed $BASE/shop/feed", "feed"),
        ("test -x /a && perl -e 'sleep int(rand(43200))' && certbot -q renew", "certbot"),
        ("sudo -u www-data python3 /srv/app/manage.py clearsessions", "manage-clearsessions"),
        ("docker exec -u 33 app ./import.sh", "import"),
        ("bash -c 'cd /x; ./import.sh'", "import"),
        ("echo 'unclosed", "echo"),
        ("sudo", ""),
    ],
)  # fmt: skip
def test_names_tell_what_a_command_does(command: str, name_hint: str) -> None:
    assert name_from_command(command) == name_hint


def test_each_name_is_new_and_one_that_the_server_takes() -> None:
    names = NameAllocator("Web1")
    names.reserve("web1-backup")
    assert names.allocate_for_command("/opt/Backup.sh") == "web1-backup-2"
    assert names.allocate_for_command("/opt/Übersicht") == "web1-ubersicht"
    assert names.allocate_for_command("夜間") == "web1-job"
    assert len(names.allocate_for_command("x" * 200)) <= 100
