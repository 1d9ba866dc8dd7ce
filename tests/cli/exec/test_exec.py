"""``tocsin exec``: what the monitor is told, and what becomes of reports that nobody takes."""

import json
import os
import signal
import socket
import ssl
import stat
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
import trustme

from tests.cli.exec.lab import PROGRAMS, REPORTS, Lab
from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tests.unit.cli.fake_api import Answer, FakeApi, api_fixture, nowhere_fixture, problem
from tocsin.standalone.exec.options import parse_args
from tocsin.standalone.exec.spool import MAX_AGE, MAX_REPORTS, Spool

api = api_fixture
nowhere = nowhere_fixture


@pytest.fixture(params=PROGRAMS)
def lab(api: FakeApi, tmp_path: Path, request: pytest.FixtureRequest) -> Lab:
    return Lab(api, tmp_path, request.param)


@pytest.mark.slow
def test_start_and_end_are_reported_with_the_output(lab: Lab) -> None:
    done = lab.run("sh", "-c", "echo begun; echo odd >&2; exit 3")
    assert (done.returncode, done.stdout, done.stderr) == (3, b"begun\n", b"odd\n")
    start, end = lab.reports
    assert start.keys() == {"status", "run", "at"}
    assert start["status"] == "started"
    assert end["run"] == start["run"]
    assert end["at"] >= start["at"]
    assert (end["status"], end["exit_status"], end["message"]) == ("failed", 3, "begun\nodd\n")
    assert end["error"] == "exit status 3: odd"
    assert float(end["duration"].removesuffix("s")) >= 0
    assert {one.headers["authorization"] for one in lab.api.asked} == {"Bearer secret"}


@pytest.mark.slow
def test_a_schedule_defines_the_monitor(lab: Lab) -> None:
    assert lab.run("true", options=("--every=5m", "--grace", "1m")).returncode == 0
    options = ("--cron", "0 2 * * *", "--tz", "Asia/Jakarta")
    assert lab.run("true", options=options).returncode == 0
    assert [report.get("monitor") for report in lab.reports] == [
        {"schedule": {"every": "5m"}, "grace": "1m"},
        None,
        {"schedule": {"cron": "0 2 * * *", "timezone": "Asia/Jakarta"}},
        None,
    ]


def test_a_refused_schedule_does_not_cost_the_report(lab: Lab) -> None:
    warning = "monitor.schedule.cron: has 4 fields"
    refused = {"health": "up", "ignored_fields": ["monitor.schedule"], "warning": warning}
    lab.api.on("POST", REPORTS, refused, {"health": "up"}, status=202)
    done = lab.run("true", options=("--cron", "0 2 * *"))
    assert done.returncode == 0
    assert done.stderr.decode() == f"tocsin exec: nightly: {warning}\n"
    assert lab.said == ["started", "succeeded"]


@pytest.mark.slow
def test_the_last_of_a_long_output_is_reported(lab: Lab) -> None:
    done = lab.run("sh", "-c", "seq 100000; printf 'end \\000\\377 ü'")
    assert done.stdout.endswith(b"end \0" + b"\xff " + "ü".encode())
    message = lab.reports[1]["message"]
    assert message.endswith("\n100000\nend \ufffd\ufffd ü")
    assert 99_000 < len(message.encode()) <= 100_000


def test_no_output_is_sent_where_it_is_not_wanted(lab: Lab) -> None:
    assert lab.run("echo", "secret", options=("--no-output",)).stdout == b"secret\n"
    assert "message" not in lab.reports[1]


def test_heartbeats_are_sent_while_it_runs(lab: Lab) -> None:
    with lab.with_beats("cat", seconds=0.02) as running:
        wait_until(lambda: lab.said.count("heartbeat") >= 2, "two heartbeats")
        running.communicate(b"done")
    assert lab.said[0] == "started"
    assert lab.said[-1] == "succeeded"
    assert len({report["run"] for report in lab.reports}) == 1


def test_a_start_that_did_not_get_there_is_tried_again(lab: Lab) -> None:
    away = problem(503, "No node can store it", code="store_unavailable")
    lab.api.on("POST", REPORTS, away, away, Answer({"health": "up"}, 202))
    with lab.with_beats("cat", seconds=0.02) as running:
        wait_until(lambda: "heartbeat" in lab.said, "a heartbeat")
        running.communicate()
    assert lab.said[:3] == ["started"] * 3
    assert lab.reports[0] == lab.reports[2]
    assert not lab.kept.exists()


def test_the_end_is_retried(lab):
    up, away = Answer({"health": "up"}, 202), Answer("Bad Gateway", 502)
    lab.api.on("POST", REPORTS, up, away, away, away, up)
    assert lab.run("false").stderr == b""
    assert lab.said == ["started", *["failed"] * 4]
    first, last = (lab.api.asked[n].headers for n in (1, -1))
    assert lab.reports[-1]["at"] <= first["tocsin-sent-at"] < last["tocsin-sent-at"]
    assert last["tocsin-host"] == socket.gethostname()


def test_a_signal_right_after_the_end_does_not_cost_the_report(lab):
    """`timeout` signals the wrapper, and then its whole process group."""

    def signal_and_fail(_):
        running.terminate()
        return Answer("Bad Gateway", 502)

    up = Answer({"health": "up"}, 202)
    lab.api.on("POST", REPORTS, up, signal_and_fail, up)
    with lab.start("false") as running:
        assert running.wait(WAIT_TIMEOUT) == 1
    assert lab.said == ["started", "failed", "failed"]


@pytest.mark.parametrize(("code", "status"), [(0, "succeeded"), (24, "succeeded"), (2, "failed")])
def test_success_codes_change_the_report_but_not_the_exit_status(lab, code, status):
    options = ("--success-codes", "1,24", "--oncalendar", "Mon 02:30 Europe/Berlin")
    assert lab.run("sh", "-c", f"exit {code}", options=options).returncode == code
    assert lab.said == ["started", status]
    assert lab.reports[0]["monitor"] == {"schedule": {"oncalendar": options[-1]}}


@pytest.mark.slow
def test_reports_that_nobody_takes_are_sent_by_the_next_run_with_their_own_times(lab: Lab) -> None:
    lab.api.on("POST", REPORTS, problem(503, "No node can store it", code="store_unavailable"))
    done = lab.run("sh", "-c", "echo lost; exit 7")
    assert (done.returncode, done.stdout) == (7, b"lost\n")
    assert done.stderr.decode() == (
        f"tocsin exec: nightly: {lab.api.url} refused it: No node can store it; "
        "the report is kept for the next run\n"
    )
    assert stat.S_IMODE(lab.kept.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in lab.kept.iterdir()} == {0o600}
    lab.api.asked.clear()
    lab.api.on("POST", REPORTS, {"health": "up"}, status=202)
    assert lab.run("true").stderr == b""
    assert lab.said == ["started", "failed", "started", "succeeded"]
    assert lab.reports[1]["message"] == "lost\n"
    instants = [report["at"] for report in lab.reports]
    assert instants == sorted(instants)
    assert not list(lab.kept.iterdir())


@pytest.mark.slow
def test_kept_reports_can_be_sent_without_a_run(lab: Lab, nowhere: str) -> None:
    lab.api.on("POST", REPORTS, problem(401, "The key has expired", code="unauthorized"))
    lab.run("true")
    send = [*lab.command()[:2], "--send-kept"]

    def sent(*more: str) -> tuple[int, bytes]:
        done = subprocess.run([*send, *more], env=lab.environment, capture_output=True, check=False)
        return done.returncode, done.stdout

    assert sent() == (1, b"0 sent, 2 kept\n")
    lab.api.on("POST", REPORTS, {"health": "up"}, status=202)
    assert sent("--server", nowhere) == (0, b"0 sent\n"), "it is kept for another server"
    assert sent() == (0, b"2 sent\n")
    assert sent() == (0, b"0 sent\n")


def test_a_start_is_kept_before_an_end_of_the_same_millisecond(lab):
    lab.api.on("POST", REPORTS, problem(401, "The key has expired", code="unauthorized"))
    lab.run("no-such-program")
    start, end = sorted(lab.kept.iterdir())
    assert start.name[:13] < end.name[:13]
    assert json.loads(start.read_text())[1]["status"] == "started"


@pytest.mark.slow
def test_the_command_runs_without_a_server(lab: Lab, nowhere: str) -> None:
    done = lab.run("sh", "-c", "echo hi; exit 7", options=("--server", nowhere))
    assert (done.returncode, done.stdout) == (7, b"hi\n")
    assert done.stderr.decode() == (
        f"tocsin exec: nightly: cannot reach http://{nowhere}: connection refused; "
        "the report is kept for the next run\n"
    )
    assert len(list(lab.kept.iterdir())) == 2


@pytest.fixture
def silent() -> Iterator[str]:
    """An address that takes connections and never answers."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield f"127.0.0.1:{server.getsockname()[1]}"


@pytest.mark.needs("linux")
def test_a_signal_ends_the_wait_for_a_silent_server(lab: Lab, silent: str) -> None:
    lab.environment["TOCSIN_SERVER"] = silent
    with lab.start("sh", "-c", "echo $$; exit 7", stderr=subprocess.PIPE) as running:
        assert running.stdout is not None
        command = int(running.stdout.readline())
        # Its zombie is gone: the command has ended, and was waited for.
        wait_until(lambda: not Path(f"/proc/{command}").exists(), "the end of the command")
        running.send_signal(signal.SIGTERM)
        _, told = running.communicate()
    assert running.returncode == 7
    assert b"does not respond in time; the report is kept for the next run\n" in told
    assert len(list(lab.kept.iterdir())) == 2


def test_who_ends_the_command_need_not_wait_for_a_silent_server(lab: Lab, silent: str) -> None:
    lab.environment["TOCSIN_SERVER"] = silent
    with lab.start("sh", "-c", "echo begun; exec sleep 1000") as running:
        assert running.stdout is not None
        running.stdout.readline()
        running.terminate()
        assert running.wait(WAIT_TIMEOUT) == 128 + signal.SIGTERM
    assert len(list(lab.kept.iterdir())) == 2


def test_what_the_server_refuses_for_good_is_told_and_not_kept(lab: Lab) -> None:
    unknown = problem(404, "Not found", code="not_found", detail="there is no monitor 'nightly'")
    lab.api.on("POST", REPORTS, unknown)
    done = lab.run("sh", "-c", "exit 7")
    assert done.returncode == 7
    assert done.stderr.decode() == (
        f"tocsin exec: nightly: {lab.api.url} refused it: there is no monitor 'nightly'; "
        "--cron or --every makes one\n"
    )
    assert not lab.kept.exists()


@pytest.mark.slow(except_for=["installed-limit of monitors"])
@pytest.mark.parametrize(
    "refusal",
    [problem(507, "Full", code="capacity_exceeded"), problem(500, "Broken", code="internal")],
    ids=["limit of monitors", "internal error"],
)
def test_an_end_is_kept_until_its_start_has_created_the_monitor(lab, refusal, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", lab.environment["XDG_STATE_HOME"])
    spool = Spool(lab.api.url, "")
    for at, status in enumerate(("started", "failed"), 2**42):
        spool.save("nightly", at, {"status": status})
    lab.api.on("POST", REPORTS, refusal, problem(404, "Not found", code="not_found"))
    send = [*lab.command()[:2], "--send-kept"]
    done = subprocess.run(send, env=lab.environment, capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (1, b"0 sent, 2 kept\n")


@pytest.mark.slow
def test_the_next_run_tells_once_which_kept_reports_were_lost(lab, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", lab.environment["XDG_STATE_HOME"])
    spool = Spool(lab.api.url, "")
    spool.save("expired", 1, {"status": "failed"})
    spool.save("deleted", 2**42, {"status": "failed"})
    lab.api.on("POST", "/monitors/deleted/reports", problem(404, "Not found", code="not_found"))
    done = lab.run("sh", "-c", "exit 7")
    expired, deleted = done.stderr.decode().splitlines()
    assert (
        "failed was not reported to the monitor expired: it was undelivered for 7 days" in expired
    )
    assert deleted.endswith(
        f"monitor deleted: {lab.api.url} refused it: Not found; --cron or --every makes one"
    )
    assert (done.returncode, lab.run("true").stderr) == (7, b"")


@pytest.mark.slow
def test_a_start_that_keeps_failing_does_not_hold_back_the_end(lab):
    def respond(asked):
        is_end = asked.body["status"] == "failed"
        return Answer({"health": "down"}, 202) if is_end or ended() else Answer("Forbidden", 403)

    def ended():
        return any(asked.body["status"] == "failed" for asked in lab.api.asked)

    lab.api.on("POST", REPORTS, respond)
    assert lab.run("false").stderr == b""
    assert [asked.body["status"] for asked in lab.api.asked][-2:] == ["failed", "started"]


def test_a_folder_that_cannot_be_written_costs_the_report_alone(
    lab: Lab, nowhere: str, tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    lab.environment |= {"XDG_STATE_HOME": str(tmp_path / "file"), "TOCSIN_SERVER": nowhere}
    done = lab.run("sh", "-c", "exit 7")
    assert done.returncode == 7
    assert b"the report cannot be kept: [Errno 20] Not a directory" in done.stderr
    assert done.stderr.count(b"\n") == 1


@pytest.mark.slow
def test_the_spool_is_bounded_in_number_and_age(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr("time.time_ns", lambda: (MAX_AGE + 100) * 1_000_000)
    spool = Spool("http://a", "")
    for at in reversed(range(MAX_REPORTS + 99)):
        spool.save("x", at, {"at": at})
    assert spool.count() == MAX_REPORTS
    seen = []
    assert spool.send(lambda _, report, __: seen.append(report["at"]) or True) == MAX_REPORTS - 1
    assert seen == list(range(100, MAX_REPORTS + 99)), "in order, and none that is too old"
    assert spool.count() == 0


def test_a_report_is_taken_by_one_process_only(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    spool, other = Spool("http://a", ""), Spool("http://a", "")
    spool.save("x", 2**42, {})
    assert spool.send(lambda *_: other.send(lambda *_: True) == 0) == 1


@pytest.mark.slow(except_for=["single-file-SSL_CERT_DIR-"])
@pytest.mark.needs("openssl")
@pytest.mark.parametrize(("variable", "name"), [("SSL_CERT_FILE", "ca.pem"), ("SSL_CERT_DIR", "")])
def test_it_trusts_the_authority_that_is_named(lab: Lab, variable, name, tmp_path: Path) -> None:
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    subprocess.run(["openssl", "rehash", tmp_path], check=True)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert("localhost").configure_cert(context)
    heads = []

    def serve() -> None:
        for _ in range(2):
            plain, _ = server.accept()
            with context.wrap_socket(plain, server_side=True) as connection:
                heads.append(connection.recv(65_536))
                connection.sendall(b"HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\n{}")

    with socket.create_server(("127.0.0.1", 0)) as server:
        thread = threading.Thread(target=serve)
        thread.start()
        port = server.getsockname()[1]
        lab.environment |= {
            "TOCSIN_SERVER": f"https://localhost:{port}/below/",
            variable: str(tmp_path / name),
        }
        assert lab.run("true").stderr == b""
        thread.join()
    assert heads[0].startswith(f"POST /below/api/v1{REPORTS} HTTP/1.1\r\n".encode())


@pytest.mark.slow(except_for=["installed---monitr x -- echo hi-there is no option --monitr"])
@pytest.mark.parametrize(
    ("args", "reason"),
    [
        ("--monitr x -- echo hi", "there is no option --monitr"),
        ("-- echo hi", "--monitor NAME is missing"),
        ("echo hi", "--monitor NAME is missing"),
        ("--monitor x --every 5m --cron @daily echo hi", "--every and --cron exclude each other"),
    ],
)
def test_a_mistake_in_the_options_does_not_keep_the_command_from_running(
    lab: Lab, args: str, reason: str
) -> None:
    line = [*lab.command()[:2], *args.split()]
    done = subprocess.run(line, env=lab.environment, capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (0, b"hi\n")
    assert done.stderr.decode() == f"tocsin exec: this run is not reported: {reason}\n"
    assert not lab.api.asked


@pytest.mark.parametrize("args", [[], ["--monitor", "x"], ["--monitor"], ["--odd", "x"], ["-h"]])
def test_without_a_command_there_is_help(args: list[str]) -> None:
    assert parse_args(args) is None


def test_options_end_where_the_command_begins() -> None:
    wanted = parse_args(["--monitor", "x", "grep", "--every", "-h", "--", "x"])
    assert wanted is not None
    assert wanted.command == ["grep", "--every", "-h", "--", "x"]
    assert wanted.values == {"--monitor": "x"}


@pytest.mark.slow
def test_options_before_the_command_name_work_too(lab: Lab) -> None:
    program = lab.command()[0]
    options = "--monitor nightly --cron @daily --timezone Asia/Tokyo --grace 5m --no-output"
    line = [program, "--key", "other", "exec", *options.split(), "--", "sh", "-c", "exit 4"]
    assert subprocess.run(line, env=lab.environment, check=False).returncode == 4
    schedule = {"cron": "@daily", "timezone": "Asia/Tokyo"}
    assert lab.reports[0]["monitor"] == {"schedule": schedule, "grace": "5m"}
    assert lab.api.asked[0].headers["authorization"] == "Bearer other"


def test_it_loads_little() -> None:
    """It stands in every line of a crontab."""
    program = (
        "import sys, json; import tocsin.__main__; "
        "import tocsin.standalone.exec.child, tocsin.standalone.exec.reports; "
        "print(json.dumps(list(sys.modules)))"
    )
    line = [sys.executable, "-c", program]
    loaded = set(json.loads(subprocess.run(line, capture_output=True, check=True).stdout))
    assert not loaded & {"typer", "httpx", "http.client", "ssl", "dataclasses", "typing", "pathlib"}


def test_the_server_address_may_end_in_the_api_prefix(lab):
    lab.run("true", options=("--server", f"{lab.api.url}/api/v1/"))
    assert lab.said == ["started", "succeeded"]


@pytest.mark.slow
@pytest.mark.parametrize("at_terminal", [False, True])
def test_a_command_that_hides_failures_gets_a_cure_and_keeps_its_result(lab, at_terminal):
    reader, writer = os.openpty() if at_terminal else os.pipe()
    done = lab.run("sh", "-c", "false | cat", capture_output=False, stderr=writer)
    os.write(writer, b"end")
    printed = os.read(reader, 4_096)
    for descriptor in (reader, writer):
        os.close(descriptor)
    assert (done.returncode, lab.said) == (0, ["started", "succeeded"])
    assert "write 'bash -c' instead" in lab.reports[0]["hint"]
    assert b"pipefail" in printed if at_terminal else printed == b"end"
