"""Arguments and options that name jobs, with shell completion from the server."""

from typing import Annotated, TypeAlias

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.remote.completion import search_completer

complete_job_names = search_completer("/jobs")

JobRef: TypeAlias = Annotated[
    str,
    typer.Argument(metavar="JOB", help="Name or id of the job.", autocompletion=complete_job_names),
]

OptionalJobRef: TypeAlias = Annotated[
    str | None,
    typer.Argument(
        metavar="JOB",
        help="Name or id of the job. Omit it to select jobs by --tag.",
        autocompletion=complete_job_names,
    ),
]

_MANY = typer.Argument(
    metavar="JOB...", help="Names or ids of jobs.", autocompletion=complete_job_names
)
JobRefs: TypeAlias = Annotated[list[str], _MANY]
OptionalJobRefs: TypeAlias = Annotated[list[str] | None, _MANY]

JobFilter: TypeAlias = Annotated[
    str | None,
    typer.Argument(metavar="JOB", help="Filter by job.", autocompletion=complete_job_names),
]

JobOption: TypeAlias = Annotated[
    str | None,
    typer.Option(
        "--job",
        "-j",
        metavar="JOB",
        help="The job, as an alternative to the argument.",
        autocompletion=complete_job_names,
    ),
]


def resolve_job_argument(argument: str | None, option: str | None) -> str | None:
    """Return the job named by the argument or by ``--job``; fail if they name different jobs."""
    if argument is not None and option not in {None, argument}:
        raise usage_error("name one job, not two")
    return argument or option
