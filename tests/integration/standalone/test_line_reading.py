"""A crontab line means the same to the watcher and to ``runner adopt``."""

import pytest

from tests.integration.standalone.cron_host import HTTP, cron_host
from tests.simulation.alerts.detection.hourly import HOURLY, report_hourly
from tests.support.stories.installation import simulate_with_email
from tocsin.standalone.runner.check import check_files

pytestmark = pytest.mark.needs("linux")

FIND = r'find ROOT/app -name "*.sh" -exec ROOT/app/compress {} \;'
COMMON_LINES = [
    "DIR=ROOT/app",
    "~/tasks/save_db",
    "$DIR/fetch-feeds",
    "env SILENT=1 $DIR/launch $DIR/indexer Books",
    "env SILENT=1 $DIR/launch $DIR/rebuild authors",
    "env SILENT=1 $DIR/launch $DIR/rebuild titles",
    "ROOT/app/probe 7 > /dev/null 2> /dev/null",
    "php ROOT/app/artisan queue:prune >> $HOME/queue.log 2>&1",
    "SITE=library.test; export SITE; ROOT/app/tool.php ROOT/app/site.php loans 'Renew' >> log",
    "php ROOT/app/harvest.php >> $HOME/harvest.log",
    "ROOT/app/workers restart",
    "ROOT/east/resend.sh 2>&1 >> $HOME/resend.log",
    "ROOT/west/resend.sh",
    "/usr/bin/flock -n $HOME/fees.lock ROOT/east/chargeFees.sh",
    "/bin/bash ROOT/app/billing.sh east monthly",
    "rclone copy Scans: ROOT/vault --log-level INFO && curl -fsS -m 9 -o /dev/null URL/ping",
    "ROOT/$(basename /x/tasks)/battery.sh",
    "ruby ROOT/app/audit_shelves.rb",
    "ROOT/app/close_kiosk.sh; ROOT/app/open_kiosk -i",
    "wget -q -O /dev/null URL/tasks/send_reminders",
    '/bin/sh -c "ROOT/app/trim -f -s ROOT/trim.state ROOT/trim.conf"',
    '"ROOT/.certs"/renew.sh --cron --home "ROOT/.certs" > /dev/null',
    "cd ROOT/app;php bin/cms tick 1>> /dev/null 2>&1",
    "mysqldump -h db -u library -p'example' --databases loans | gzip > $HOME/loans.sql.gz",
    "php ROOT/app/courses.php 2>&1 | logger -p local1.info -t courses",
    'ROOT/app/serve.sh 2>&1 | while read row; do echo `/bin/date` "$row" >> $HOME/rows; done',
    "/bin/bash -c 'cd ROOT/app && bundle exec rake news:publish && bundle exec rake news:map' >log",
    r"sleep $(( 0 + RANDOM \% 1 )) ; php -f $HOME/app/sync.php > $HOME/sync.log 2>&1",
    "pgrep no-such-daemon > /dev/null || ROOT/app/start_daemon &",
    "pgrep -f 'tunnel to branch' > /dev/null || ROOT/app/connect branch",
    "systemctl is-active --quiet catalog || ROOT/app/restart_catalog",
    r"pg_dump loans > $HOME/loans_$(date +\%F).sql",
    FIND,
    "curl -s URL/cron.php > /dev/null 2>&1",
]
PROGRAMS = """
tasks/save_db tasks/battery.sh app/fetch-feeds app/launch app/probe app/tool.php app/workers
east/resend.sh west/resend.sh east/chargeFees.sh app/billing.sh app/close_kiosk.sh app/open_kiosk
app/trim .certs/renew.sh app/serve.sh app/start_daemon app/connect app/restart_catalog app/compress
php rclone ruby wget mysqldump logger bundle systemctl pg_dump work
"""


@pytest.fixture
def cron(tmp_path):
    with cron_host(tmp_path) as host:
        host.install(*PROGRAMS.split())
        yield host


def shown(capsys):
    return " ".join(capsys.readouterr().out.split())


def test_watching_and_adopting_show_the_same_failures_of_common_lines(cron):
    lines = cron.write(COMMON_LINES)
    assert cron.adopt() == 0
    warned, missed = {}, set()
    for line in lines:
        report, programs = cron.watch(line)
        assert report.status != "failed", line
        if report.status != "succeeded":
            warned[f"line-{line.number}"] = report
        if line.number in cron.moved:
            assert (report.status, cron.run_job(line)) == ("succeeded", 0), line
        # A service that is not active is no failure of the line that restarts it.
        for failing in programs - {str(cron.folder / "bin/systemctl")}:
            is_missed = cron.watch(line, failing)[0].status == "succeeded"
            is_missed_by_job = line.number in cron.moved and cron.run_job(line, failing) == 0
            assert is_missed == is_missed_by_job, line
            missed |= {line.command.split()[0]} if is_missed else set()
    assert missed == {"find"}, "the manual says that find hides the status of what it runs"
    assert (len(lines), len(cron.moved), len(warned)) == (33, 26, 6)

    async def story(site):
        for name, report in warned.items():
            await site.add_monitor(name, HOURLY)
            fields = {"error": report.error, "hint": report.hint, "exit_status": 0}
            await report_hourly(site, [name], ["ended"] * 3, **fields)
            await site.api("PATCH", f"/monitors/{name}", {"misses": 100})
        warnings = await site.open_incidents()
        assert {warning["severity"] for warning in warnings} == {"warning"}
        assert len(warnings) <= 4

    simulate_with_email(story)


@pytest.mark.parametrize(
    "command",
    [
        "curl -s URL/cron.php",
        "/usr/bin/curl -sSL -o/dev/null --fail-early URL/f",
        "curl -sofile URL",
        "curl -s URL/ping",
        r"curl -s -w '\%{http_code}' URL >> log",
        r"[ -d / ] && curl -s -w '\%{http_code}' URL",
        "cd / && timeout 9 sh -c 'curl -s URL'",
        "curl -s URL || exit 1",
        'curl -s URL; s=$?; echo "$s"; exit $s',
        'out=$(curl -s URL) && echo "$out"',
        "curl -s URL/export -o export && work",
        "work && curl -s URL/export -o export",
        "work && curl -s URL/export > export",
        "work && curl -s --data-binary @crontab URL/upload",
        "curl -s URL/cron.php && curl -s URL/ping/abc",
        "bash -c 'set -o pipefail; curl -s URL | grep -v DEBUG'",
    ],
)
def test_curl_without_f_proves_nothing_and_the_flag_cures_it(cron, command):
    line, cured = cron.write([command, command.replace("curl ", "curl -f ")])
    report, _ = cron.watch(line, HTTP)
    assert (report.status, report.exit_status) == ("ended", 0)
    assert report.hint == "Add -f to curl, as in 'curl -fsS URL'."
    assert cron.watch(cured)[0].status == "succeeded"
    assert cron.watch(cured, HTTP)[0].exit_status


@pytest.mark.parametrize(
    "command",
    [
        *("curl -fsS URL", "curl -sSfLo page URL", "curl URL --fail", "curl --fail-with-body URL"),
        "curl -s URL | grep -q OK",
        "curl -s URL | grep OK > /dev/null",
        "curl -si URL | head -1 | grep 200",
        r"curl -s -o /dev/null -w '\%{http_code}' URL | grep 200",
        r"""[ "$(curl -s -o /dev/null -w '\%{http_code}' URL)" = 200 ]""",
        r"""code=$(curl -s -o /dev/null -w '\%{http_code}' URL); [ "$code" = 200 ] || exit 1""",
        r"""work && code=$(curl -so page -w '\%{response_code}' URL) && test "$code" = 200""",
    ],
)
def test_a_line_that_checks_the_response_is_left_alone(cron, command):
    (line,) = cron.write([command])
    assert cron.watch(line)[0].status == "succeeded"
    assert cron.watch(line, HTTP)[0].status == "failed"
    cron.adopt()
    assert cron.run_job(line, HTTP)


@pytest.mark.parametrize(
    "command",
    [
        "work && curl -s URL/5bf66975 > /dev/null",
        "work && curl -s URL/abc >> log 2>&1",
        "work && curl -sS -o /dev/null -d done URL/abc",
        "curl -s URL/ping/abc/start; work && curl -s URL/ping/abc",
        "work; s=$?; curl -s URL/abc/$s; exit $s",
        "work || { curl -s URL/abc/fail; exit 1; }",
    ],
)
def test_a_ping_beside_the_work_is_left_alone(cron, command):
    (line,) = cron.write([command])
    assert cron.watch(line)[0].status == "succeeded"
    assert cron.watch(line, str(cron.folder / "bin/work"))[0].status == "failed"


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("pgrep no-such-daemon || work &", "Accept the line"),
        ("ps ax | grep -q '[n]o-such' || (cd / && nohup work > /dev/null 2>&1 &)", "Accept the"),
        ("[ -f pid ] || setsid work", "Accept the line"),
        ("work | sort | head -5 > top", "Accept the line"),
        ("[ -d / ] || exit 0; work &", "Remove the '&'"),
        ("work | gzip > gz && work | head -1", "pipefail"),
        ("work | gzip > $(echo gz | head -1)", "pipefail"),
        ("curl -s URL | grep -q OK || echo down", "Keep the failure"),
    ],
)
def test_a_line_that_a_cure_would_break_is_to_be_accepted(cron, capsys, command, advice):
    (line,) = cron.write([command])
    hint = cron.watch(line)[0].hint
    assert advice in hint
    assert ("Accept" in hint) == ("Accept" in advice)
    cron.adopt()
    assert hint.rstrip(".") in shown(capsys)


def test_a_line_that_hides_failures_stays_in_cron_until_it_is_accepted(cron, capsys):
    cron.write(["work", "mysqldump | gzip > gz", "[ -f x ] || exit; php a", "curl -s URL"])
    assert cron.adopt() == 0
    output = capsys.readouterr().out
    assert output.splitlines()[-1] == (
        "Cron still runs 3 lines with hidden failures or a guard, "
        "unmonitored unless you watch this host."
    )
    assert "stays in cron: its '|' hides a failure" in output
    assert list(cron.moved.values()) == ["work"]

    cron.write(["mysqldump | gzip > gz"])
    assert cron.adopt("--accept", "mysqldump") == 0
    assert "Cron still runs" not in shown(capsys)
    assert set(cron.files.config.commands) == {"work", "mysqldump"}


def test_a_line_that_skips_its_missing_script_stays_in_cron(cron, capsys):
    cron.write(["if [ -x /missing/work ]; then /missing/work; fi"])
    cron.adopt()
    assert ("Restore the script" in shown(capsys), cron.moved) == (True, {})


def test_the_cure_for_a_pipeline_keeps_the_watchers_shell(cron, capsys):
    cron.write(["SHELL=/usr/local/lib/tocsin/bin/dash", "work | gzip"])
    cron.adopt()
    assert "Put SHELL=/usr/local/lib/tocsin/bin/bash above the line" in shown(capsys)


@pytest.mark.parametrize(
    ("lock", "overlap"), [("-n", "skip"), ("-n -E 0", "skip"), ("-w 9", "allow")]
)
def test_a_lock_is_to_be_replaced_by_the_overlap_policy(cron, capsys, lock, overlap):
    cron.write([f"flock {lock} lock work"])
    cron.adopt()
    advice = shown(capsys).partition("stays in cron")[2].partition(". ")[2]
    assert ('overlap = "skip" in its place' in advice, "-E" in advice) == (True, False)
    cron.adopt("--accept", "work")
    assert cron.files.config.commands["work"].job.get("overlap") == overlap


def test_new_jobs_are_named_as_the_watcher_names_them(cron):
    rake = "cd ROOT && bundle exec rake"
    cron.write([f"{rake} billing:charge", "# tocsin: Payroll", "work all", "work a", "work b"])
    cron.adopt()
    assert list(cron.moved.values()) == ["rake.billing-charge", "payroll", "work", "work-2"]
    cron.write(["work --other", "tocsin exec --monitor nightly -- php a"])
    cron.adopt()
    assert (cron.moved[1], cron.moved[2]) == ("work-3", "nightly")
    assert len(cron.files.config.commands) == 6


def test_a_job_that_an_interrupted_adoption_has_created_keeps_its_name(cron):
    cron.write(["# tocsin: former", "work"])
    cron.adopt(starts_at=None)
    cron.write(["work"])
    cron.adopt()
    assert list(cron.files.config.commands) == ["former"]


def test_check_names_commands_that_hide_failures_and_still_passes(cron, capsys):
    cron.files.path.write_text("""
        [commands]
        dump = {script = "mysqldump | gzip", shell = "/bin/dash"}
        call = {argv = ["env", "curl", "-s", "http://127.0.0.1/cron"]}
        cured = {script = "set -o pipefail; mysqldump | gzip", shell = "/bin/bash"}
        plain = {argv = ["env", "a", "|", "b"]}
        long = {script = "cat <<END\\na | b\\nEND"}
    """)
    cron.files.reload()
    assert check_files(cron.files, None) == 0
    output = capsys.readouterr().out
    assert [line.split(":")[0] for line in output.splitlines() if ": " in line] == ["dump", "call"]
    assert "Set its shell to /bin/bash" in " ".join(output.split())
    assert "Add -f to curl" in " ".join(output.split())
