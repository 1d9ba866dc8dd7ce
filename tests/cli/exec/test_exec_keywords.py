"""``tocsin exec`` finds a monitor's keywords in output that is too long to send."""

import json

import pytest

from tests.support.delivery.refused import REFUSED

FILL = "yes line | head -c 1000000"
FOUND = 'the output contains "ERROR"'
MISSING = "the output contains no success keyword"
FAILURE, SUCCESS = "--failure-keyword ERROR", "--success-keyword done"

LONG_OUTPUT = {
    "a failure keyword fails": (FAILURE, "echo ERROR", "", FOUND),
    "a similar word does not": (FAILURE, "echo ERRO R", "", None),
    "a success keyword counts": (SUCCESS, "echo done", "", None),
    "a missing one fails": (SUCCESS, "echo idle", "", MISSING),
    "a failure keyword wins": (f"{FAILURE} {SUCCESS}", "echo done ERROR", "", FOUND),
    "split by the other stream": (
        FAILURE,
        "printf ERR; sleep .1; echo a >&2; sleep .1; echo OR",
        "",
        FOUND,
    ),
    "as a JSON escape": (
        "--failure-keyword échec",
        r'printf %s "\\u00e9chec"',
        "",
        'the output contains "échec"',
    ),
    "in a log file": (FAILURE, "echo ERROR", ">>log 2>&1", FOUND),
    "an earlier run's log does not count": (FAILURE, "echo well", ">>old 2>&1", None),
    "data for a pipe does not count": (FAILURE, "echo ERROR", "| cat >/dev/null", None),
    "errors beside that data do": (FAILURE, f"(echo ERROR; {FILL}) >&2", "| cat >/dev/null", FOUND),
}


@pytest.mark.parametrize(
    ("options", "middle", "redirection", "error"), LONG_OUTPUT.values(), ids=list(LONG_OUTPUT)
)
def test_keywords_count_in_output_that_is_not_sent(
    cron, tmp_path, options, middle, redirection, error
):
    (tmp_path / "old").write_text("ERROR\n")
    _, monitor = cron(f"--every 1d {options} -- sh -c '{FILL}; {middle}; {FILL}' {redirection}")
    assert (monitor["health"], monitor["error"]) == ("down" if error else "up", error)


@pytest.mark.parametrize("rights", ["--role operator", "--action ping"])
def test_a_keyword_that_is_set_on_the_server_counts_from_the_first_byte(cron, shell, rights):
    shell.run("monitors", "create", "m", "--every", "1d", "--failure-keyword", "ERROR")
    key = json.loads(shell.run("keys", "create", "host", *rights.split(), "--json"))["key"]
    assert cron(f"--key {key} -- sh -c 'echo ERROR; {FILL}'")[1]["error"] == FOUND


def test_a_kept_report_has_the_keyword_but_not_its_line(cron, tmp_path):
    unreachable = f"--server http://127.0.0.1:{REFUSED} --no-background"
    cron("--every 1d -- true")
    cron(
        f"{unreachable} {FAILURE} -- sh -c 'echo ERROR hunter2; {FILL}; kill $PPID; exec sleep 9'",
        143,
    )
    kept = b"".join(
        path.read_bytes() for path in tmp_path.glob("tocsin/kept/**/*") if path.is_file()
    )
    assert (b'"message": "ERROR' in kept, b"hunter2" in kept) == (True, False)
