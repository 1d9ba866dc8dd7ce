"""The few fields of Kubernetes objects that the watcher keeps in memory."""

from collections.abc import Mapping
from typing import Any, TypedDict

from msgspec import Struct
from msgspec.json import Decoder

from tocsin.domain.instant import SECOND, Millis, parse_instant
from tocsin.domain.schedule.cron_syntax_and_day_rule import MACROS
from tocsin.importers.errors import Untranslatable
from tocsin.importers.formats.schedules import convert_go_cron

Object = Mapping[str, Any]

ANNOTATION = "tocsin/"
_LISTS = frozenset({"tags", "channels"})
_NUMBERS = frozenset({"failures", "misses"})
_TEXTS = frozenset({"grace", "longest-run", "owner", "description"})
_ENDS = frozenset({"Complete", "FailureTarget", "Failed"})
"""``Failed`` follows ``FailureTarget`` only when the pods are gone, so never on a dead node."""
_MAX_MESSAGE = 300
_FAILURE_REASONS = frozenset(
    {
        "BackoffLimitExceeded",
        "DeadlineExceeded",
        "FailedIndexes",
        "MaxFailedIndexesExceeded",
        "PodFailurePolicy",
    }
)


class _Metadata(TypedDict, total=False):
    name: str
    namespace: str
    uid: str
    annotations: Any
    ownerReferences: Any
    creationTimestamp: Any
    deletionTimestamp: Any


class _Container(TypedDict, total=False):
    name: str
    restartPolicy: Any


class _JobSpec(TypedDict, total=False):
    activeDeadlineSeconds: Any
    ttlSecondsAfterFinished: Any


class _JobTemplate(TypedDict, total=False):
    spec: _JobSpec


class _Spec(TypedDict, total=False):
    startingDeadlineSeconds: Any
    jobTemplate: _JobTemplate
    containers: list[_Container]
    initContainers: list[_Container]
    restartPolicy: Any
    nodeName: Any
    schedule: Any
    timeZone: Any
    suspend: Any
    renewTime: Any
    leaseDurationSeconds: Any


class _Resource(TypedDict, total=False):
    metadata: _Metadata
    spec: _Spec
    status: Any
    involvedObject: Any
    reason: Any
    message: Any
    firstTimestamp: Any


class _Page(TypedDict):
    metadata: dict[str, Any]
    items: list[_Resource]


decode_page = Decoder(_Page).decode
"""Parses only the fields that are read below. Templates and managed fields are most of a list."""


class CronJob(Struct, frozen=True):
    """A CronJob, with its entry in the inventory."""

    key: str
    entry: dict[str, Any]
    scheduled_at: Millis | None
    succeeded_at: Millis | None
    created_at: Millis
    has_failed: bool
    """Whether its status shows that the last Job has ended without a success."""


class Job(Struct, frozen=True):
    """A Job that a CronJob owns."""

    key: str
    """That of its CronJob, which may have been created anew since."""
    run: str
    created_at: Millis
    ended_at: Millis | None
    failure: str | None
    has_retried: bool
    is_manual: bool


class Outcome(Struct, frozen=True):
    """The event about the end of a scheduled Job. It outlasts the Job, by default for an hour."""

    job: str
    """The Job's UID."""
    key: str
    run: str
    at: Millis
    failure: str | None


class Lease(Struct, frozen=True):
    """The lease that the leading controller manager renews."""

    renewed_at: Millis
    duration: Millis


def translate_schedule(expression: str, timezone: str) -> dict[str, str]:
    """Return a schedule that expects only runs which Kubernetes starts.

    Where the clocks change at midnight, Kubernetes can also lose a later run of that day. That run
    is still expected, and alerts as missed.
    """
    schedule = convert_go_cron(expression, timezone)
    if "cron" in schedule and schedule["timezone"] not in {"UTC", "Etc/UTC"}:
        # With seconds, a monitor expects no run at a time that the clocks skip, as in Kubernetes.
        schedule["cron"] = f"0 {MACROS.get(schedule['cron'], schedule['cron'])}"
    return schedule


def scheduled_run(key: str, scheduled_at: Millis) -> str:
    """Return the name that Kubernetes gives a CronJob's Job, which is also its run id."""
    return f"{key.partition('.')[2]}-{scheduled_at // (60 * SECOND)}"


def read_cron_job(resource: Object, timezone: str) -> CronJob | None:
    """Read a CronJob; ``None`` if an annotation excludes it."""
    metadata, spec, status = resource["metadata"], resource["spec"], resource.get("status", {})
    settings = {
        name.removeprefix(ANNOTATION): value
        for name, value in metadata.get("annotations", {}).items()
        if name.startswith(ANNOTATION)
    }
    if settings.pop("ignore", None) == "true":
        return None
    key = f"{metadata['namespace']}.{metadata['name']}"
    entry: dict[str, Any] = {"key": key, "enabled": not spec.get("suspend")}
    try:
        entry["schedule"] = translate_schedule(spec["schedule"], spec.get("timeZone") or timezone)
    except Untranslatable as error:
        entry["problem"] = str(error)
    template = spec.get("jobTemplate", {}).get("spec", {})
    for name, seconds in (
        ("max_wait", spec.get("startingDeadlineSeconds")),
        ("max_duration", template.get("activeDeadlineSeconds")),
    ):
        if seconds:
            entry[name] = f"{seconds}s"
    for name, value in sorted(settings.items()):
        if name in _LISTS:
            entry[name] = value.replace(",", " ").split()
        elif name in _NUMBERS and value.isdecimal() and len(value) < 10:
            entry[name] = int(value)
        elif name in _NUMBERS | _TEXTS:
            entry[name.replace("-", "_")] = value[:1_000]
        else:  # The server drops an unknown field, and warns about it.
            entry[ANNOTATION + name] = True
    scheduled_at = read_time(status, "lastScheduleTime")
    succeeded_at = read_time(status, "lastSuccessfulTime")
    # A Job that is deleted at once may be gone before its success is recorded.
    is_recorded = not status.get("active") and template.get("ttlSecondsAfterFinished") != 0
    has_failed = is_recorded and (scheduled_at or 0) > (succeeded_at or 0)
    created_at = read_time(metadata, "creationTimestamp") or 0
    return CronJob(key, entry, scheduled_at, succeeded_at, created_at, has_failed)


def read_job(resource: Object) -> Job | None:
    """Read a Job; ``None`` unless a CronJob owns it, or did until it was deleted."""
    metadata = resource["metadata"]
    if (owner := find_owner(metadata, "CronJob")) is None:
        if "batch.kubernetes.io/cronjob-scheduled-timestamp" not in metadata.get("annotations", {}):
            return None
        owner = {"name": metadata["name"].rpartition("-")[0]}
    ended_at = failure = None
    status = resource.get("status", {})
    for condition in status.get("conditions") or ():
        if condition["status"] == "True" and condition["type"] in _ENDS:
            ended_at = read_time(status, "completionTime") or read_time(
                condition, "lastTransitionTime"
            )
            failure = (describe(condition) or "Failed") if condition["type"] != "Complete" else None
            break
    # Unlike a UID, a name can be derived once its Job is gone. Manual Jobs may reuse theirs.
    is_manual = (
        metadata.get("annotations", {}).get("cronjob.kubernetes.io/instantiate") == "manual"
        or not metadata["name"].removeprefix(f"{owner['name']}-").isdecimal()
    )
    run = metadata["uid"] if is_manual else metadata["name"]
    created_at = parse_instant(metadata["creationTimestamp"])
    has_retried = bool(status.get("failed"))
    key = f"{metadata['namespace']}.{owner['name']}"
    return Job(key, run, created_at, ended_at, failure, has_retried, is_manual)


def read_outcome(event: Object) -> Outcome | None:
    """Read a Job's event; ``None`` unless it ends a Job that is named like a scheduled one."""
    job, is_success = event["involvedObject"], event.get("reason") == "Completed"
    cron_job, _, minute = job.get("name", "").rpartition("-")
    is_end = is_success or event.get("reason") in _FAILURE_REASONS
    if not (is_end and minute.isdecimal() and (at := read_time(event, "firstTimestamp"))):
        return None
    key, failure = f"{job.get('namespace')}.{cron_job}", None if is_success else describe(event)
    return Outcome(job.get("uid", ""), key, job["name"], at, failure)


def read_lease(resource: Object) -> Lease:
    """Read a lease."""
    spec = resource["spec"]
    return Lease(read_time(spec, "renewTime") or 0, spec.get("leaseDurationSeconds", 15) * SECOND)


def find_owner(metadata: Object, kind: str) -> Object | None:
    """Return an object's owner of a kind."""
    return next(
        (owner for owner in metadata.get("ownerReferences", ()) if owner["kind"] == kind), None
    )


def read_time(fields: Object, name: str) -> Millis | None:
    """Read a timestamp. A container that never started has the epoch, which gives ``None``."""
    text = fields.get(name)
    return parse_instant(text) if text and text > "1971" else None


def describe(fields: Object) -> str | None:
    """Return the reason and message of a state, condition or event, in one line."""
    text = ": ".join(filter(None, (fields.get("reason"), fields.get("message"))))
    return " ".join(text.split())[:_MAX_MESSAGE] or None
