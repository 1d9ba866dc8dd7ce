"""The question before a command that may do a period's work twice."""

from typing import TYPE_CHECKING, Any

import typer

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.display.output import error_console, single_line
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.operations import is_interactive
from tocsin.domain.sentences import capitalize

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


def send_after_asking(
    client: Client, path: str, *, method: str = "POST", repeat: bool = False, **options: Any
) -> Any:
    """Send a request that starts runs. At a terminal, ask first if it may repeat work.

    ``repeat`` answers in advance. Raises ``CommandFailed`` on a no. A script gets the server's
    warning or refusal instead of the question.
    """
    if is_interactive() and not repeat:
        try:
            return client.call(method, path, params={"refuse_repeat": "true"}, **options)
        except ApiError as error:
            if error.problem.get("code") != "repeats_work":
                raise
            _confirm(single_line(error.problem["detail"]))
            repeat = method == "POST"  # An edit is refused only on request.
    return client.call(method, path, params={"repeat": "true"} if repeat else None, **options)


def _confirm(risk: str) -> None:
    error_console().print(f"{capitalize(risk)}.", markup=False, highlight=False)
    if not typer.confirm("The work may be done twice. Run it anyway?", err=True):
        raise CommandFailed("nothing was started")
