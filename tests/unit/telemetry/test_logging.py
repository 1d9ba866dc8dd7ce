"""Log lines: what they look like, where they go, and what happens where they cannot."""

import contextlib
import io
import json
import logging
import os
import subprocess
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import structlog

from tests.support.calls import count_calls
from tests.support.processes.process import WAIT_TIMEOUT
from tocsin.domain.errors import InvalidInput
from tocsin.telemetry import log_writer
from tocsin.telemetry.log_lines import console_line, json_line
from tocsin.telemetry.log_writer import FileSink, LogWriter, StreamSink
from tocsin.telemetry.logging import close_logging, configure_logging, flush_logging

NOW = 1_766_599_200.007
"""2025-12-24T18:00:00.007Z."""

Configure = Callable[..., io.StringIO]


@pytest.fixture
def configure(monkeypatch: pytest.MonkeyPatch) -> Iterator[Configure]:
    """Configures logging onto a stream in memory; everything is as before afterwards."""
    root = logging.getLogger()
    handlers, level = root.handlers[:], root.level
    stream = io.StringIO()

    def configure(**options: Any) -> io.StringIO:
        monkeypatch.setattr(sys, "stderr", stream)
        root.handlers.clear()  # those of pytest
        defaults = {
            "level": "info",
            "format": "json",
            "file": None,
            "file_bytes": 1_000_000,
            "file_count": 2,
        }
        configure_logging(**(defaults | options))
        return stream

    yield configure
    close_logging()
    structlog.reset_defaults()
    logging.captureWarnings(False)
    root.handlers[:] = handlers
    root.setLevel(level)
    for name in ("sqlalchemy", "uvicorn.access", "httpx", "httpcore", "alembic"):
        logging.getLogger(name).setLevel(logging.NOTSET)


def lines_of(stream: io.StringIO) -> list[dict[str, Any]]:
    flush_logging()
    return [json.loads(line) for line in stream.getvalue().splitlines()]


def test_a_json_line_has_timestamp_level_event_and_fields_in_that_order() -> None:
    line = json_line(NOW, "info", "execution.succeeded", {"job": "a", "http_status": 200})
    assert line == (
        b'{"timestamp":"2025-12-24T18:00:00.007Z","level":"info","event":"execution.succeeded",'
        b'"job":"a","http_status":200}\n'
    )


@pytest.mark.parametrize(
    "value", ["\ud800", 1 << 80, {1, 2}, object, b"bytes", {"deep": [1 << 80]}, Path("x"), NOW]
)
def test_whatever_is_logged_becomes_a_line_of_json(value: object) -> None:
    assert "value" in json.loads(json_line(NOW, "info", "x", {"value": value}))


def test_a_console_line_is_human_readable() -> None:
    fields = {
        "job": "hello",
        "execution_id": "e-1",
        "job_id": "j-1",
        "error": "no route to host",
        "http_status": 200,
    }
    line = console_line(NOW, "warning", "execution.retrying", fields, colours=False).decode()
    clock = time.strftime("%H:%M:%S", time.localtime(NOW))
    assert line == (
        f"{clock}.007 warn  execution.retrying   job=hello error='no route to host' "
        "http_status=200 execution_id=e-1\n"
    )


def test_a_console_line_cannot_be_forged_or_control_the_terminal() -> None:
    line = console_line(
        NOW, "info", "x\n12:00:00 fake", {"error": "a\x1b[2J\nb", "raw": ["\x1b"]}, colours=False
    ).decode()
    assert line.count("\n") == 1
    assert "\x1b" not in line


def test_colours_are_used_only_if_enabled() -> None:
    assert b"\x1b[" in console_line(NOW, "error", "x", {"a": 1}, colours=True)
    assert b"\x1b[" not in console_line(NOW, "error", "x", {"a": 1}, colours=False)


def test_a_traceback_follows_its_console_line() -> None:
    line = console_line(NOW, "error", "x", {"exception": "Traceback\n  boom"}, colours=False)
    assert line.endswith(b"x                   \nTraceback\n  boom\n")


def test_levels_below_the_configured_one_are_not_logged(configure: Configure) -> None:
    stream = configure(level="warning")
    log = structlog.stdlib.get_logger("tocsin.test")
    log.info("small.talk")
    log.warning("something.odd", n=1)
    logging.getLogger("lib").info("small talk")
    assert [line["event"] for line in lines_of(stream)] == ["something.odd"]


def test_bound_values_and_context_variables_are_in_the_line(configure: Configure) -> None:
    stream = configure()
    with structlog.contextvars.bound_contextvars(job="a"):
        structlog.stdlib.get_logger("tocsin.test").bind(node="n").info("x", k=1)
    [line] = lines_of(stream)
    assert (line["job"], line["node"], line["k"], line["level"]) == ("a", "n", 1, "info")


def test_an_exception_is_logged_with_its_traceback(configure: Configure) -> None:
    stream = configure()
    try:
        raise RuntimeError("boom")
    except RuntimeError:
        structlog.stdlib.get_logger("tocsin.test").exception("call.broken", job="a")
    [line] = lines_of(stream)
    assert line["level"] == "error"
    assert "exc_info" not in line
    assert line["exception"].endswith("RuntimeError: boom")


def test_library_logs_use_the_same_output(configure: Configure) -> None:
    stream = configure()
    logging.getLogger("asyncio").warning("Executing %s took %.1f s", "x", 1.5)
    logging.getLogger("uvicorn.error").error("bad")
    logging.getLogger("uvicorn.access").info("GET /")
    logging.getLogger("sqlalchemy.engine").info("SELECT 1")
    logging.getLogger("lib").warning("%d arguments", "wrong")
    with warnings.catch_warnings():
        warnings.simplefilter("always")
        warnings.warn("old", UserWarning, stacklevel=1)
    lines = lines_of(stream)
    assert [(line["logger"], line["level"]) for line in lines] == [
        ("asyncio", "warning"),
        ("uvicorn.error", "error"),
        ("lib", "warning"),
        ("py.warnings", "warning"),
    ]
    assert lines[0]["event"] == "Executing x took 1.5 s"
    assert lines[2]["event"] == "%d arguments"


def test_debug_shows_library_info_but_not_every_statement(configure: Configure) -> None:
    stream = configure(level="debug")
    logging.getLogger("lib").info("hello")
    logging.getLogger("sqlalchemy.engine").info("SELECT 1")
    structlog.stdlib.get_logger("tocsin.test").debug("detail")
    assert [line["event"] for line in lines_of(stream)] == ["hello", "detail"]


def test_auto_is_json_where_there_is_no_terminal(configure: Configure) -> None:
    stream = configure(format="auto")
    structlog.stdlib.get_logger("tocsin.test").info("x")
    assert lines_of(stream)[0]["event"] == "x"


def test_console_without_a_terminal_has_no_colours(configure: Configure) -> None:
    stream = configure(format="console")
    structlog.stdlib.get_logger("tocsin.test").info("x", k="v")
    flush_logging()
    assert stream.getvalue().endswith("info  x                    k=v\n")


def test_the_file_is_json_whatever_standard_error_is(configure: Configure, tmp_path: Path) -> None:
    path = tmp_path / "logs" / "tocsin.log"
    configure(format="console", file=str(path))
    structlog.stdlib.get_logger("tocsin.test").info("x", k="v")
    flush_logging()
    assert json.loads(path.read_text())["k"] == "v"


def test_the_file_is_rotated_and_none_outgrows_its_limit(
    configure: Configure, tmp_path: Path
) -> None:
    path = tmp_path / "tocsin.log"
    configure(file=str(path), file_bytes=2_000, file_count=2)
    log = structlog.stdlib.get_logger("tocsin.test")
    for number in range(200):
        log.info("x", number=number)
    close_logging()
    files = sorted(tmp_path.iterdir())
    assert [file.name for file in files] == ["tocsin.log", "tocsin.log.1", "tocsin.log.2"]
    assert all(0 < file.stat().st_size <= 2_000 for file in files)
    newest_last = [json.loads(line)["number"] for f in reversed(files) for line in _lines(f)]
    assert newest_last == list(range(newest_last[0], 200))


def _lines(file: Path) -> list[str]:
    return file.read_text().splitlines()


def test_without_old_files_the_file_begins_again(tmp_path: Path) -> None:
    sink = FileSink(tmp_path / "x.log", max_bytes=30, count=0)
    for number in range(9):
        sink.write([b"line number %d\n" % number])
    sink.close()
    assert [file.name for file in tmp_path.iterdir()] == ["x.log"]
    assert (tmp_path / "x.log").read_bytes() == b"line number 8\n"


def test_a_log_is_continued_after_a_restart(tmp_path: Path) -> None:
    for number in range(2):
        sink = FileSink(tmp_path / "x.log", max_bytes=1_000, count=1)
        sink.write([b"%d\n" % number])
        sink.close()
    assert (tmp_path / "x.log").read_bytes() == b"0\n1\n"


def test_a_log_file_that_cannot_be_opened_is_reported_at_once(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(InvalidInput, match="cannot open") as caught:
        configure_logging(
            level="info",
            format="json",
            file=str(tmp_path / "file" / "x.log"),
            file_bytes=1_024,
            file_count=1,
        )
    assert caught.value.problems[0].field == "log_file"


class Broken:
    """A sink that fails until it is mended."""

    def __init__(self) -> None:
        self.lines: list[bytes] = []
        self.broken = True

    def write(self, lines: Any) -> None:
        if self.broken:
            raise OSError(28, "No space left on device")
        self.lines.extend(lines)

    def close(self) -> None:
        pass


def notice(count: int, why: str) -> bytes:
    return f"lost {count}: {why}\n".encode()


def test_lines_that_a_full_disk_did_not_take_are_counted() -> None:
    sink = Broken()
    writer = LogWriter(sink, name="test", notice=notice)
    for number in range(3):
        writer.put(b"%d\n" % number)
    assert writer.flush()
    sink.broken = False
    writer.put(b"after\n")
    writer.close()
    assert sink.lines == [b"lost 3: No space left on device\n", b"after\n"]


def test_a_batch_of_lines_is_written_as_far_as_it_fits(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(log_writer, "MAX_WAITING", 50)
    sink = Broken()
    sink.broken = False
    writer = LogWriter(sink, name="test", notice=notice)
    lines = [b"%d\n" % number for number in range(80)]
    writer.put(*lines)
    assert writer.flush()
    writer.put(b"after\n")
    writer.close()
    told = [line for line in sink.lines if not line.startswith(b"lost ")]
    assert told == [*lines[:50], b"after\n"]
    [lost] = set(sink.lines) - set(told)
    assert lost == b"lost 30: the log cannot be written as fast as it grows\n"


@pytest.mark.needs("linux")
def test_a_full_disk_raises_no_error() -> None:
    sink = FileSink(Path("/dev/full"), max_bytes=1_000_000, count=1)
    writer = LogWriter(sink, name="test", notice=notice)
    writer.put(b"x\n")
    assert writer.flush()
    writer.close()


def test_a_line_that_was_torn_by_a_full_disk_does_not_spoil_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "x.log"
    sink = FileSink(path, max_bytes=1_000, count=1)

    def torn(fd: int, data: bytes) -> None:
        os.write(fd, data[:3])
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patched:
        patched.setattr(log_writer, "_write_all", torn)
        with pytest.raises(OSError, match="No space"):
            sink.write([b"first line\n"])
    sink.write([b"second line\n"])
    sink.close()
    assert path.read_bytes() == b"fir\nsecond line\n"


def test_a_stalled_reader_does_not_block_logging(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_writer, "MAX_WAITING", 50)
    reading, writing = os.pipe()
    with os.fdopen(writing, "w") as stream:
        writer = LogWriter(StreamSink(stream), name="test", notice=notice)
        line = b"x" * 9_999 + b"\n"
        for _ in range(200):  # far more than a pipe and the queue hold
            writer.put(line)
        assert not writer.flush(timeout=0.01)
        seen: list[bytes] = []

        def read() -> None:
            with os.fdopen(reading, "rb") as pipe:
                seen.extend(pipe)

        reader = threading.Thread(target=read)
        reader.start()
        assert writer.flush(timeout=WAIT_TIMEOUT)
        writer.put(b"after\n")
        writer.close(timeout=WAIT_TIMEOUT)
    reader.join()
    assert seen[-1] == b"after\n"
    assert any(one.startswith(b"lost ") and b"as fast as it grows" in one for one in seen)
    assert all(one in (line, b"after\n") or one.startswith(b"lost ") for one in seen)


def test_a_reader_that_went_away_is_forgotten() -> None:
    reading, writing = os.pipe()
    os.close(reading)
    with os.fdopen(writing, "w") as stream:
        writer = LogWriter(StreamSink(stream), name="test", notice=notice)
        for _ in range(3):
            writer.put(b"x\n")
            assert writer.flush()
        writer.close()


def test_a_late_line_is_still_written() -> None:
    sink = Broken()
    sink.broken = False
    writer = LogWriter(sink, name="test", notice=notice)
    writer.close()
    writer.put(b"late\n")
    assert sink.lines == [b"late\n"]


PROGRAM = """
import sys, structlog
from tocsin.telemetry.logging import configure_logging
configure_logging(level="info", format="auto", file=None, file_bytes=1024, file_count=1)
log = structlog.stdlib.get_logger("tocsin")
for number in range(2000):
    log.info("x", number=number)
print("done")
"""


@pytest.mark.slow
@pytest.mark.needs("linux")
@pytest.mark.parametrize("redirection", ["2>&-", "2>/dev/null", "2>&1 >/dev/null | head -n 1"])
def test_a_process_survives_whatever_its_standard_error_is(redirection: str) -> None:
    shell = f'"{sys.executable}" -c "$PROGRAM" {redirection}'
    done = subprocess.run(
        ["bash", "-c", f"set -o pipefail; {shell}"],
        env={**os.environ, "PROGRAM": PROGRAM},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 0, done
    assert "Traceback" not in done.stdout + done.stderr


@pytest.mark.slow
def test_every_line_is_written_before_the_process_ends() -> None:
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=True, timeout=60
    )
    assert len(done.stderr.splitlines()) == 2_000


def test_a_log_line_is_cheap(configure: Configure) -> None:
    configure()
    log = structlog.stdlib.get_logger("tocsin.test")
    fields = {"job": "a", "execution_id": "e" * 36, "attempt": 1, "duration_ms": 3.2}
    log.info("execution.succeeded", **fields)  # The first call builds the logger.
    assert count_calls(lambda: log.info("execution.succeeded", **fields)) < 80
    assert count_calls(lambda: log.debug("x", a=1)) < 12


@pytest.fixture(autouse=True)
def _no_threads_are_left() -> Iterator[None]:
    yield
    with contextlib.suppress(Exception):
        close_logging()
    assert not [one for one in threading.enumerate() if one.name.startswith("log-")]
