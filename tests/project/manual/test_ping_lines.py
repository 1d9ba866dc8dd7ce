"""The printed crontab lines, run by the real curl while Tocsin is not listening yet."""

import re
import socket
import subprocess
from pathlib import Path

import pytest

from tests.support.processes.process import WAIT_TIMEOUT, clean_environment, free_port

DOCS = Path(__file__).parents[3] / "docs"


def line_of_manual():
    page = (DOCS / "monitoring/monitors.md").read_text()
    (line,) = re.findall(r"^0 2 \* \* \* +(curl .*)", page, re.MULTILINE)
    return line


def line_of_web_ui():
    source = (DOCS.parent / "ui/src/monitors/snippets.ts").read_text()
    curl = dict(re.findall(r"const CURL_(\w+) =\s+'(.*)'", source))
    return f"{curl['START']} $PING/start; /opt/import.sh; {curl['RESULT']} $PING/$?"


@pytest.mark.needs("curl")
@pytest.mark.parametrize("read_line", [line_of_manual, line_of_web_ui])
def test_the_job_starts_at_once_and_its_result_waits_for_the_server(read_line):
    line, port = read_line(), free_port()
    command = ["sh", "-c", line.replace("/opt/import.sh", "(echo working >&2; exit 3)")]
    env = clean_environment({"PING": f"http://127.0.0.1:{port}/ping/id"})
    with subprocess.Popen(command, env=env, stderr=subprocess.PIPE, text=True) as shell:
        start, work, result = (shell.stderr.readline() for _ in range(3))
        assert (start[:9], work, result[:9]) == ("curl: (7)", "working\n", "curl: (7)")
        with socket.create_server(("127.0.0.1", port)) as server:
            server.settimeout(WAIT_TIMEOUT)
            with server.accept()[0] as connection:
                assert connection.recv(1_000).split()[1] == b"/ping/id/3"
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        assert shell.wait() == 0


def test_every_result_in_the_manual_is_retried_for_two_minutes_and_no_start_is():
    calls = [
        call
        for page in DOCS.rglob("*.md")
        for call in re.findall(r"curl -fsS -m .*?PING\S*", page.read_text())
    ]
    assert len(calls) >= 5
    for call in calls:
        # Curl doubles a delay of one second, so seven retries take 127 seconds.
        assert ("--retry 7 --retry-connrefused" in call) is ("/start" not in call), call
