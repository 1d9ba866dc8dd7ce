"""The ``tocsin jobs import`` command, which sends jobs from an NDJSON file to the server."""

import json
import shlex
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import chain, groupby
from typing import TYPE_CHECKING, Annotated, Any
from uuid import uuid4

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode, combine_exit_codes
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.display.output import console, error_console, print_note, single_line
from tocsin.cli.display.terminal import escape_controls
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.errors import ApiError

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

LinePrinter = Callable[[str], None]

BLOCK_LINES = 4_000
"""The server reads that many lines before its response must be read, which httpx does last."""

TIMEOUT = 120.0

REFRESH_INTERVAL = 0.1
"""Seconds between progress updates."""


def import_jobs(
    file: Annotated[
        str, typer.Argument(metavar="FILE|-", help="One JSON job per line; - reads standard input.")
    ],
    idempotency_key: Annotated[
        str | None,
        typer.Option(
            metavar="KEY",
            help="Resume an interrupted import without duplicates. Each import prints its key.",
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create any number of jobs from NDJSON; an invalid line does not stop the others.

    Jobs are stored as they arrive. Rejected lines are reported by number. Unlike 'apply', it never
    changes an existing job.
    """
    from tocsin.cli.files.line_input import read_lines

    arriving = read_lines(file)
    first = next(arriving)
    with connect(server, timeout=TIMEOUT) as client:
        client.max_attempts = sys.maxsize  # What came from a pipe often cannot be sent again.
        key = idempotency_key or str(uuid4())
        if idempotency_key is None:
            print_note(f"idempotency key {key}, should this import have to be continued")
        resume_command = (
            f"tocsin jobs import {shlex.quote(file)} --idempotency-key {shlex.quote(key)}"
        )
        with _progress_display(quiet=as_json) as (print_line, progress):
            importing = JobImport(
                client,
                key,
                resume_command,
                print_line=print_line,
                progress=progress,
                as_json=as_json,
            )
            importing.run(chain([first], arriving))
    importing.report_result()


@dataclass(slots=True)
class ImportCounts:
    """How many lines of a job import were created, already existed, or were rejected."""

    created: int = 0
    replayed: int = 0
    rejected: int = 0
    last_line: int = 0
    """The number of the last line that the server has confirmed; 0 if there is none yet."""
    exit_codes: set[ExitCode] = field(default_factory=set)
    """The exit codes of the rejected lines."""

    def describe(self) -> str:
        """Format the counts as text, such as ``2 created, 1 refused``."""
        parts = [f"{self.created:,} created"]
        if self.replayed:
            parts.append(f"{self.replayed:,} created before")
        if self.rejected:
            parts.append(f"{self.rejected:,} refused")
        return ", ".join(parts)


class JobImport:
    """Sends job lines to the server, counts results and reports rejections.

    ``resume_command`` is the command that resumes the import; ``progress`` receives the counts.
    """

    def __init__(
        self,
        client: Client,
        key: str,
        resume_command: str,
        *,
        print_line: LinePrinter,
        progress: Callable[[ImportCounts], None],
        as_json: bool,
    ) -> None:
        self._client = client
        self._key = key
        self._resume_command = resume_command
        self._print_line = print_line
        self._progress = progress
        self._as_json = as_json
        self.counts = ImportCounts()
        self._problem: Mapping[str, Any] | None = None

    def run(self, arriving: Iterable[list[bytes]]) -> None:
        """Upload lines as they arrive, until they end or the server stops storing them."""
        import httpx

        sent = 0
        try:
            for lines in arriving:
                for _, block in groupby(enumerate(lines, sent), lambda at: at[0] // BLOCK_LINES):
                    self._send(part := [line for _, line in block], sent)
                    sent += len(part)
                    if self._problem is not None:
                        return
            if not sent:  # Even an empty input shows a wrong key or address.
                self._send([], 0)
        except CommandFailed as error:
            if not sent and isinstance(error.__cause__ or error, ApiError | httpx.ConnectError):
                raise
            raise self._interruption_error(error.message, error.exit_code) from error
        except BrokenPipeError, KeyboardInterrupt:
            self._print_resume_info()
            raise

    def _send(self, lines: list[bytes], sent: int) -> None:
        """Send lines of one block, after ``sent`` others.

        The server recognizes a line by the key and its number in the request. So each block has a
        key of its own, and empty lines stand in for those of the block that were sent before.
        """
        block, before = divmod(sent, BLOCK_LINES)
        key = f"{block}/{self._key}" if block else self._key
        headers = {"Content-Type": "application/x-ndjson", "Idempotency-Key": key}
        body = b"\n" * before + b"\n".join(lines)
        response = self._client.exchange("POST", "/jobs:batch", body=body, headers=headers)
        if not response.headers.get("content-type", "").startswith("application/x-ndjson"):
            raise CommandFailed(
                f"{self._client.server} does not take streams of jobs",
                exit_code=ExitCode.UNREACHABLE,
            )
        results = list(map(json.loads, response.content.splitlines()))
        for result in filter(lambda result: "line" in result, results):
            self._handle_result(result | {"line": sent - before + result["line"]})
        if not results or "complete" not in results[-1]:
            raise CommandFailed(
                f"the server at {self._client.server} ended its response without a summary",
                exit_code=ExitCode.UNREACHABLE,
            )
        self._problem = results[-1].get("problem")

    def report_result(self) -> None:
        """Print the totals; fail if the import is incomplete or had rejections."""
        counts, problem = self.counts, self._problem
        if self._as_json:
            summary: dict[str, Any] = {"complete": problem is None, "created": counts.created}
            summary |= {"replayed": counts.replayed, "refused": counts.rejected}
            _print_json_line(summary | ({"problem": problem} if problem else {}))
        else:
            console().print(counts.describe(), style="bold")
        if problem is not None:
            error = ApiError(problem.get("status", 0), problem)
            raise self._interruption_error(
                f"the server ended the import: {error.message}",
                error.exit_code,
                remainder_note="what came after it has created nothing",
            )
        if counts.exit_codes:
            raise typer.Exit(int(combine_exit_codes(counts.exit_codes)))

    def _handle_result(self, result: Mapping[str, Any]) -> None:
        if self._as_json:
            _print_json_line(result)
        counts = self.counts
        counts.last_line = result["line"]
        if problem := result.get("problem"):
            counts.rejected += 1
            self._report_rejection(result["line"], result.get("status", 0), problem)
        elif result.get("replayed"):
            counts.replayed += 1
        else:
            counts.created += 1
        self._progress(counts)

    def _report_rejection(self, number: int, status: int, problem: Mapping[str, Any]) -> None:

        error = ApiError(status, problem)
        self.counts.exit_codes.add(error.exit_code)
        if not self._as_json:
            details = "".join(f"\n  {single_line(reason)}" for reason in error.reasons)
            self._print_line(f"refused  line {number}{details}")

    def _interruption_error(
        self,
        message: str,
        code: ExitCode = ExitCode.UNREACHABLE,
        *,
        remainder_note: str = "what came after it may be stored or not",
    ) -> CommandFailed:
        return CommandFailed(
            message,
            exit_code=code,
            details=self._status_lines(remainder_note),
            hint=self._resume_hint(),
        )

    def _print_resume_info(self) -> None:

        for line in self._status_lines("what came after it may be stored or not"):
            print_note(line)
        print_note(self._resume_hint())

    def _status_lines(self, remainder_note: str) -> list[str]:
        counts = self.counts
        if not counts.last_line:
            return [f"no line was confirmed; {remainder_note.replace('after it ', '')}"]
        return [f"safe up to line {counts.last_line:,}: {counts.describe()}; {remainder_note}"]

    def _resume_hint(self) -> str:
        return (
            "Send the same lines again within 24 hours to continue; none is created twice:\n"
            f"  {self._resume_command}"
        )


def _print_json_line(value: Mapping[str, Any]) -> None:
    print(escape_controls(json.dumps(value, ensure_ascii=False, separators=(",", ":"))), flush=True)


@contextmanager
def _progress_display(
    *, quiet: bool
) -> Iterator[tuple[LinePrinter, Callable[[ImportCounts], None]]]:
    """Yield two callbacks: one prints a line, and one shows import progress on a terminal."""
    from rich.progress import Progress, SpinnerColumn, TextColumn

    errors, out = error_console(), console()
    if quiet or not errors.is_terminal:
        yield lambda text: out.print(text, markup=False, soft_wrap=True), lambda _: None
        return
    began = updated_at = time.monotonic()
    # A line on the same terminal has to go above the progress, which only its own console can do.
    lines = errors if out.is_terminal else out
    with Progress(
        SpinnerColumn(),
        TextColumn("{task.description}", markup=False),
        console=errors,
        transient=True,
        redirect_stdout=False,
    ) as progress:
        task = progress.add_task("importing", total=None)

        def update_progress(counts: ImportCounts) -> None:
            nonlocal updated_at
            now = time.monotonic()
            if now - updated_at >= REFRESH_INTERVAL:
                updated_at = now
                done = counts.created + counts.replayed + counts.rejected
                progress.update(
                    task, description=f"{counts.describe()}, {done / (now - began):,.0f} lines/s"
                )

        yield lambda text: lines.print(text, markup=False, soft_wrap=True), update_progress
