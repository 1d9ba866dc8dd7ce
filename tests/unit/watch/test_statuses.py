"""What a line's exit status can mean, checked against real shells."""

import subprocess
import time

import pytest

from tocsin.standalone.cron.statuses import analyze
from tocsin.standalone.watch.cron_results import find_meaning

HIDING = [
    ("work | cat > /dev/null$(true)", "|"),
    ("cd / && work 2>&1 | tee /dev/null", "|"),
    ("work; touch /dev/null", ";"),
    ("work || echo failed", "||"),
    ("work || true", "||"),
    ("work && echo good || echo bad", "||"),
    ("work; exit 0", ";"),
    ("work | cat; exit $?", "|"),
    ("work | cat || exit 1", "|"),
    ("set -e; work | cat", "|"),
    ("set -e; work && echo good; echo done", ";"),
    ("set -o pipefail; work; echo done", ";"),
    ("(work; echo done) > /dev/null", ";"),
    ("bash -l -c 'cd / && work | cat'", "|"),
    ('nice sh -c "work; echo \\"done\\""', ";"),
    ("if work; then echo good; else echo bad; fi", "if"),
    ("bash -ce 'work | cat'", "|"),
    ("bash -Eec 'work | cat'", "|"),
    ("bash -c -- 'work | cat'", "|"),
    ("bash -O extglob -c 'work | cat'", "|"),
    ("set -e; set +e; work; echo done", ";"),
    ("set -o pipefail; set +o pipefail; work | cat", "|"),
    ("work &", "&"),
    ("work & wait", "&"),
    ('out=$(work 2>&1); echo "$out" >> /dev/null', "$("),
    ('out=$(work 2>&1); echo "$out" | cat', "$("),
    ('echo "$(date): $(work "a b")"', "$("),
    ("echo `work`", "$("),
    ('out=$(work) || echo "$out"', "||"),
    ("out=$(work | cat)", "|"),
    ("set -o pipefail; out=$(work | cat)", ""),
    ('out=$(work 2>&1); s=$?; echo "$out"; exit $s', ""),
    ('out=$(work) && echo "$out"', ""),
    ('key=$(cat /dev/null); echo "$(uname)"; work', ""),
    ("set -o pipefail; work 2>&1 | { grep -v DEBUG || true; }", ""),
    ("work", ""),
    ("work &> /dev/null", ""),
    ("work > /dev/null 2>&1 # dump & prune; done", ""),
    ("work || exit 1", ""),
    ("work || exit", ""),
    ("work || { echo failed; exit 1; }", ""),
    ("work || (echo failed; false)", ""),
    ("work; code=$?; echo done; exit $code", ""),
    ("work | cat; exit ${PIPESTATUS[0]}", ""),
    ("cd /; A=1; work;", ""),
    ("echo a | work 'b|c' $(echo d | (cat)) \\; `echo e | cat`", ""),
    ("sleep $((RANDOM % 1)); work", ""),
    ("set -o pipefail; work | cat", ""),
    ("set -euo pipefail; work | cat; echo done", ""),
    ("bash -o pipefail -c 'work | cat'", ""),
    ("bash -ec 'work; echo done'", ""),
    ("bash -c -e 'work; echo done'", ""),
    ("bash -c -o pipefail 'work | cat'", ""),
    ("set -Eeuo pipefail; work | cat; echo done", ""),
    ("if [ -d / ]; then work; fi", ""),
    ("[[ -d / && -d /. || -d /.. ]] && work", ""),
    ("test -x /missing || { cd / && work; }", ""),
    ("for n in 1 2; do work || exit; done", ""),
]


@pytest.mark.needs("linux")
@pytest.mark.parametrize(("command", "operator"), HIDING)
def test_a_failure_is_hidden_exactly_if_bash_exits_with_0(command, operator):
    script = f"work() {{ return 1; }}; export -f work; {command}"
    status = subprocess.run(["bash", "-c", script], capture_output=True, check=False).returncode
    assert (analyze(command).hidden_by, status == 0) == (operator, bool(operator))


@pytest.mark.parametrize(
    ("command", "operator"),
    [
        ("work &> /dev/null", "&>"),
        ("work &>> log", "&>"),
        ("bash -c 'work &> log'", ""),
        ("for db in a b; do dump $db; done", ";"),
        ("flock -n /run/lock -c 'dump | gzip'", "|"),
        ("su - postgres -c 'dump | gzip'", "|"),
        ("flock -n /run/lock psql -c 'vacuum; analyze'", ""),
        ("flock -n -E 0 /run/lock work", "-E 0"),
        ("/opt/export; /usr/bin/touch done", ";"),
        ("/bin/sleep 5; . env; work", ""),
        (r"find /tmp -exec rm {} \; -print", ""),
        ('logger "$(/opt/work)"', "$("),
        ('work > "log-$(date +%F)"', ""),
        ("""echo "$(date)" '$(work)' $((1 + n)) > "log-$(whoami)" """, ""),
        ("su --command='dump | gzip' postgres", "|"),
        ("sudo systemd-run --unit x work", "systemd-run"),
        ("systemd-run --wait work", ""),
        ("systemd-run -p CPUQuota=5 --scope work", ""),
        ("setsid work -w", "setsid"),
        ("setsid -f sh -c 'work'", "setsid"),
        ("setsid -w work", ""),
        ("work setsid", ""),
        ("pgrep work || work", ""),
        ("ps ax | grep -q work || work", ""),
        ("systemctl -q is-active web || systemctl restart web", ""),
        ("perl -e 'sleep int(rand(60))'; work", ""),
    ],
)
def test_what_hides_a_failure_under_dash(command, operator):
    assert analyze(command, "/usr/bin/dash").hidden_by == operator


@pytest.mark.parametrize("shell", ["sh", "ash", "bash", "dash", "ksh", "ksh93", "mksh", "zsh"])
def test_the_text_of_every_posix_shell_is_read(shell):
    assert analyze(f"/bin/{shell} -c 'dump | gzip'").hidden_by == "|"


@pytest.mark.needs("linux")
def test_sh_is_the_hosts_own_even_in_a_crontab_for_bash():
    command = "/bin/sh -c 'false &> /dev/null'"
    status = subprocess.run(["bash", "-c", command], check=False).returncode
    assert find_meaning(command, "/bin/bash").hidden_by == ("" if status else "&>")


@pytest.mark.parametrize(
    ("command", "guard", "lock_status"),
    [
        ("flock -n /run/lock work", "lock", 1),
        ("/usr/bin/flock -w 0 /run/lock work", "lock", 1),
        ("sleep 9; flock -x --timeout 5 /run/lock -c 'work'", "lock", 1),
        ("bash -c 'flock -xn /run/lock work'", "lock", 1),
        ("(flock -n 9 || exit 1; work) 9> /run/lock", "lock", 1),
        ("flock -n -E 75 /run/lock work", "", 75),
        ("flock -E 75 -n /run/lock work", "", 75),
        ("flock /run/lock work -n", "", None),
        ("[ -f x ] && work", "test", None),
        ("cd /srv && [ $(date +\\%d) = 31 ] && work", "test", None),
        ("(( $(date +\\%d) < 8 )) && work", "test", None),
        ("test -f x || exit; work", "test", None),
        ("grep -q primary /etc/role && work", "test", None),
        ("grep ERROR log", "search", None),
        ("work && test -s result", "", None),
        ("[ -f x ] || exit 1; work", "", None),
        ("if [ -f x ]; then work; fi", "", None),
        ("test -x /usr/sbin/anacron || { cd / && run-parts /etc/cron.daily; }", "", None),
        ("cd /srv && work", "", None),
    ],
)
def test_a_guard_is_what_exits_with_1_although_nothing_failed(command, guard, lock_status):
    assert analyze(command)[1:4] == (guard, lock_status, ())


@pytest.mark.slow(except_for=["$(", "for "])
@pytest.mark.parametrize(
    "piece", ["(", ")", "{ ", "if ", "'", '"', "$(", "a|", "&", "for ", "do ", "su -s -c ", "[[ "]
)
def test_text_that_is_no_command_is_read_quickly(piece):
    began = time.process_time()
    analyze(piece * 5_000)
    assert time.process_time() - began < 2


@pytest.mark.parametrize("start", ["+", "+'", '+"'])
def test_a_line_that_cron_cuts_at_a_percent_sign_hides_nothing(start):
    command = f"tar czf /tmp/backup-$(date {start}"
    assert subprocess.run(["/bin/sh", "-c", command], capture_output=True, check=False).returncode
    assert not analyze(command).hidden_by
