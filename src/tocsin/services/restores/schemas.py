"""The JSON of a restore and of its release, which the API and direct commands share."""

from typing import Annotated

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.domain.access.credentials import CredentialKind
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.restores.model import LOST_CHANGES, ReleasePreview, Restore, RestoreKind


class RestoreOut(TypedDict):
    """The latest restore of the database. All times are null if it has had none."""

    held: Annotated[bool, Field(description="Whether no work starts until a release.")]
    drill: bool
    backup_at: Annotated[str | None, Field(description="The last instant in the backup.")]
    restored_at: Annotated[str | None, Field(description="What happened until then is lost.")]
    released_at: str | None


class AffectedJobOut(TypedDict):
    """A job with work that was unfinished at the backup, or has become due since."""

    namespace: str
    name: str
    check: Annotated[
        int,
        Field(
            description="How many periods get the status Check. A runner's result may still "
            "settle some. With 0, the job catches up as after an outage."
        ),
    ]
    backfill: Annotated[bool, Field(description="Whether its backfill waits to be resumed.")]


class UpcomingJobOut(TypedDict):
    """A protected or one-off job that will run in the next 24 hours."""

    namespace: str
    name: str
    first: Annotated[str, Field(description="The scheduled time of its next run.")]
    runs: int


class RestoredCredentialOut(TypedDict):
    """A credential that is valid again, even if it was removed or replaced after the backup."""

    kind: CredentialKind
    namespace: str
    name: Annotated[
        str, Field(description="For a trigger URL, its job, whose senders must send again.")
    ]


class ReleaseOut(TypedDict):
    """What a release does, and what to review."""

    restore: RestoreOut
    jobs: list[AffectedJobOut]
    credentials: list[RestoredCredentialOut]
    notice: Annotated[str | None, Field(description="What no backup knows. Null unless held.")]
    upcoming: Annotated[
        list[UpcomingJobOut],
        Field(description="Stop again those that were cancelled or skipped after the backup."),
    ]


def restore_json(restore: Restore | None) -> RestoreOut:
    """Render the latest restore."""
    return {
        "held": restore is not None and restore.is_held,
        "drill": restore is not None and restore.kind is RestoreKind.DRILL,
        "backup_at": None if restore is None else format_instant(restore.backup_at),
        "restored_at": None if restore is None else format_instant(restore.restored_at),
        "released_at": None if restore is None else format_optional(restore.released_at),
    }


def release_json(preview: ReleasePreview) -> ReleaseOut:
    """Render the preview of a release."""
    return {
        "restore": restore_json(preview.restore),
        "jobs": [
            {"namespace": namespace, "name": name, "check": periods, "backfill": has_backfill}
            for namespace, name, periods, has_backfill in preview.jobs
        ],
        "credentials": [
            {"kind": kind, "namespace": namespace, "name": name}
            for kind, namespace, name, *_ in preview.credentials
        ],
        "notice": LOST_CHANGES if preview.restore and preview.restore.is_held else None,
        "upcoming": [
            {"namespace": namespace, "name": name, "first": format_instant(first), "runs": runs}
            for _, first, namespace, name, runs in preview.upcoming
        ],
    }
