"""The request that plans or applies a file."""

from typing import TYPE_CHECKING, Annotated, Any, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.resources.kinds import JOB, KINDS, MONITOR, plural
from tocsin.services.common.documents import MAX_DOCUMENTS
from tocsin.services.common.validation import STRICT
from tocsin.services.jobs.schemas import NAME_PATTERN

MAX_SUBJECTS = 500_000
"""Jobs, and monitors, in one request. A body of the default size holds fewer real ones."""


def _section(kind: str) -> Any:
    limit = MAX_SUBJECTS if kind in (JOB, MONITOR) else MAX_DOCUMENTS
    return Annotated[list[dict[str, Any]], Field(max_length=limit)]


if TYPE_CHECKING:
    ResourcesIn = dict[str, list[dict[str, Any]]]
else:
    ResourcesIn = with_config(STRICT)(
        TypedDict("ResourcesIn", {plural(kind): _section(kind) for kind in KINDS}, total=False)
    )
    ResourcesIn.__doc__ = "Definitions by kind, as a `PUT` takes them, each with its `name`."


@with_config(STRICT)
class PlanIn(TypedDict, total=False):
    """The content of a file for `tocsin apply`, and the options."""

    resources: Required[ResourcesIn]
    owner: Annotated[
        str | None, Field(pattern=NAME_PATTERN, description="Records who defines the resources.")
    ]
    prune: Annotated[
        bool, Field(description="Delete the file set's resources that are not listed.")
    ]
    take_over: Annotated[bool, Field(description="Take over resources of other file sets.")]


@with_config(STRICT)
class ApplyIn(PlanIn, total=False):
    """A file to apply, optionally limited to a plan that was confirmed."""

    if_versions: Annotated[
        dict[str, int],
        Field(
            description="The `version` of each step of the plan that changes something, by "
            "`KIND/NAME`. Any other change is refused."
        ),
    ]
