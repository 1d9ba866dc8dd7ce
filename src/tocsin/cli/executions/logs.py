"""The ``tocsin runs logs`` command, which prints a run's output."""

import re
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import print_json_lines, print_note
from tocsin.cli.display.terminal import discard_output, sanitize
from tocsin.cli.jobs.parameters import complete_job_names
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.waiting import outlast_outage
from tocsin.domain.executions.terminal_output import plain_text

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

POLL_SECONDS = 0.5

_LIVE = frozenset({"pending", "claimed"})
_NOT_SKIPPED = ["pending", "claimed", "succeeded", "failed", "cancelled"]
_LIKE_ID = re.compile(r"[0-9a-fA-F]{8}(-|$)")


def logs(
    execution: Annotated[
        str,
        typer.Argument(
            metavar="RUN|JOB",
            help="Id of a run, or a job for its newest run that was not skipped.",
            autocompletion=complete_job_names,
        ),
    ],
    follow: Annotated[
        bool,
        typer.Option(
            "--follow",
            "-f",
            help="Print new output until the run ends; exit with 1 unless it succeeded.",
        ),
    ] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Print the output or response of a run, or of a job's newest run."""
    printer = _OutputPrinter()
    with connect(server) as client:
        path, first = _read_first_page(client, execution)
        for page in _read_output_pages(client, path, first, follow=follow):
            try:
                if not as_json:
                    printer.print(page["items"])
                elif not print_json_lines(page["items"]):
                    return
            except BrokenPipeError:
                discard_output(sys.stdout)
                return
        has_output = page["next_offset"] or (
            not as_json and _read(partial(_print_response, client, path), path, follow=follow)
        )
    printer.end_line()
    if not has_output:
        print_note("there is no output yet" if page["state"] in _LIVE else "there is no output")
    if follow and page["state"] != "succeeded":
        print_note(f"the run ended as {page['state']}")
        raise typer.Exit(int(ExitCode.FAILED))


def _read_first_page(client: Client, ref: str) -> tuple[str, dict[str, Any]]:
    """Return the path and first page of the output of a run, or of a job's newest one."""
    path = resource_path("executions", ref, "output")
    try:
        return path, client.get(path)
    except ApiError as no_execution:
        if no_execution.status != 404:
            raise
        try:
            found = list(client.pages("/executions", limit=1, job=ref, state=_NOT_SKIPPED))
        except ApiError as no_job:
            raise no_execution if _LIKE_ID.match(ref) else no_job from None
    if not found:
        raise CommandFailed(f"the job {ref!r} has not run yet", exit_code=ExitCode.NOT_FOUND)
    newest = found[0]
    when = format_relative_time(newest["fire_time"], now_ms())
    print_note(f"run {newest['id']}, scheduled {when}")
    path = resource_path("executions", newest["id"], "output")
    return path, client.get(path)


def _print_response(client: Client, output_path: str) -> bool:
    """Print the last response of a call, which has no other output. Return whether there is one."""
    attempts = client.get(output_path.removesuffix("/output")).get("attempts") or []
    responses = [attempt["response"] for attempt in attempts if attempt.get("response")]
    if not (responses and (text := responses[-1].get("excerpt"))):
        return False
    is_truncated = responses[-1].get("truncated")
    print_note("the beginning of the last response:" if is_truncated else "the last response:")
    print(sanitize(text).rstrip("\n"))
    return True


def _read_output_pages(
    client: Client, path: str, page: dict[str, Any], *, follow: bool
) -> Iterator[dict[str, Any]]:
    """Yield pages of a run's output, beginning with ``page``.

    With ``follow``, poll until the run ends.
    """
    yield page
    while page["more"] or (follow and page["state"] in _LIVE):
        if not page["more"]:
            time.sleep(POLL_SECONDS)
        page = _read(partial(client.get, path, offset=page["next_offset"]), path, follow=follow)
        yield page


def _read[T](request: Callable[[], T], output_path: str, *, follow: bool) -> T:
    """Send a request about a run. Only a command that follows the run outlasts an outage."""
    if not follow:
        return request()
    return outlast_outage(request, shown_by=f"tocsin runs show {output_path.split('/')[-2]}")


class _OutputPrinter:
    """Prints a run's output, noting on standard error where it has gaps or a retry began."""

    def __init__(self) -> None:
        self._attempt = 1
        self._in_line = False
        self._unfinished_line = ""
        """An unfinished line that is being redrawn, or that may end within an escape sequence."""

    def print(self, items: list[dict[str, Any]]) -> None:
        for item in items:
            if item["omitted"]:
                self.end_line()
                print_note(f"… {item['omitted']:,} bytes omitted …")
            if item["attempt"] != self._attempt:
                self._attempt = item["attempt"]
                self.end_line()
                print_note(f"attempt {self._attempt}:")
            text = self._unfinished_line + item["text"]
            last = text.rpartition("\n")[2]
            self._unfinished_line = last if "\r" in last or "\x1b" in last else ""
            self._write(text.removesuffix(self._unfinished_line))

    def _write(self, output: str) -> None:
        if self._in_line and "\r" in output.partition("\n")[0].rstrip("\r"):
            print()  # What was printed cannot be replaced.
        if text := sanitize(plain_text(output)):
            print(text, end="", flush=True)
            self._in_line = not text.endswith("\n")

    def end_line(self) -> None:
        self._write(self._unfinished_line)
        self._unfinished_line = ""
        if self._in_line:
            print(flush=True)
            self._in_line = False
