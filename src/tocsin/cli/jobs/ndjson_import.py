"""The ``tocsin jobs import`` command, which streams jobs from an NDJSON file to the server."""

import json
import shlex
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import aclosing, contextmanager
from dataclasses import dataclass, field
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
    import asyncio  # Slow to load, and no other `jobs` command needs it.

    from tocsin.cli.files.line_input import open_unbuffered, read_chunks

    with open_unbuffered(file) as source, connect(server) as client:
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
            asyncio.run(importing.run(read_chunks(source, file)))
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
    """Streams job lines to the server, counts results and reports rejections.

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
        self._summary: Mapping[str, Any] | None = None

    async def run(self, body: AsyncIterator[bytes]) -> None:
        """Upload the jobs; raise ``CommandFailed`` if the server's response is cut short."""
        import asyncio

        from tocsin.cli.remote.duplex import StreamInterrupted, stream_response_lines

        headers = {"Content-Type": "application/x-ndjson", "Idempotency-Key": self._key}
        responses = stream_response_lines(self._client, "/jobs:batch", body, headers)
        try:
            async with aclosing(responses):
                async for line in responses:
                    self._handle_line(line)
        except StreamInterrupted as error:
            raise self._interruption_error(
                f"the server at {self._client.server} is gone: {error}"
            ) from error
        except BrokenPipeError:  # the output pipe was closed
            self._print_resume_info()
            raise
        except OSError as error:
            raise self._interruption_error(
                f"cannot read on: {error.strerror or error}", ExitCode.USAGE
            ) from error
        except asyncio.CancelledError:
            self._print_resume_info()
            raise
        if self._summary is None:
            raise self._interruption_error(
                f"the server at {self._client.server} ended its response without a summary"
            )

    def report_result(self) -> None:
        """Print the totals; fail if the import is incomplete or had rejections."""
        if not self._as_json:
            console().print(self.counts.describe(), style="bold")
        summary = self._summary or {}
        if not summary.get("complete"):
            problem = summary.get("problem") or {}
            error = ApiError(problem.get("status", 0), problem)
            raise self._interruption_error(
                f"the server ended the import: {error.message}",
                error.exit_code,
                remainder_note="what came after it has created nothing",
            )
        if self.counts.exit_codes:
            raise typer.Exit(int(combine_exit_codes(self.counts.exit_codes)))

    def _handle_line(self, line: bytes) -> None:
        response = json.loads(line)
        if self._as_json:
            print(escape_controls(line.decode()), flush=True)
        counts = self.counts
        number = response.get("line")
        if number is None:
            self._summary = response
            return
        counts.last_line = number
        if problem := response.get("problem"):
            counts.rejected += 1
            self._report_rejection(number, response.get("status", 0), problem)
        elif response.get("replayed"):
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
