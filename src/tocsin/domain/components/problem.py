"""A problem of a component, and the registry of its kinds."""

from collections import defaultdict
from collections.abc import Iterable
from uuid import UUID, uuid5

from msgspec import field

from tocsin.domain.alerts.incident import Awaited, Subject, SubjectKind
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.value import Value

INSTALLATION = "installation"
"""The name of a component of the installation in a namespace that may not see its details."""

OFFLINE_HOST_KEY = f"{SubjectKind.COMPONENT}:runner_offline"
"""The grouping key of a host's runner and watcher, and of the commands that wait for the host."""

DISK_FULL = "The database is out of disk space"
"""The words with which an alert about a full disk begins."""

_MAX_NAME_IN_TITLE = 80
_ID_SPACE = UUID("6f0c6f0e-7c1b-4f57-9d5e-3b0a5c1d8e42")


class Problem(Value, frozen=True, kw_only=True, omit_defaults=True):
    """What is wrong with a component, and what to do about it."""

    kind: str
    """The name of a ``ProblemKind``. Text, so that a node can pass on a newer node's kind."""
    component: str
    """The kind of component, such as ``runner``."""
    name: str
    cause: str
    """One line without secrets. A change edits messages, so it should not count or measure.

    A quoted error follows a colon. Before it, messages show RFC 3339 times in their own zone.
    """
    remedy: str
    critical: bool = False
    """Whether work is not done now. Otherwise the problem is a warning."""
    namespace: str | None = None
    """``None`` if the component belongs to the whole installation."""
    host: str | None = None
    tags: tuple[str, ...] = ()
    """The tags of the job or monitor that it concerns, for rules, silences and limited keys."""
    channels: tuple[str, ...] | None = None
    """The channels of the monitor that it concerns, if that has its own."""
    timezone: str | None = None
    """The time zone of the job or monitor that it concerns, in which its messages give times."""
    since: Millis | None = None
    """When the problem began, if that was before a check first saw it."""
    awaited: tuple[Awaited, ...] = ()
    """The parents of a job that ``cause`` names."""
    is_urgent: bool = field(default=False, name="is_awaited")
    """Whether it does without the ``wait`` of its kind, as when work waits for the component."""
    dismissed: bool = False
    """Set by a check to end an open problem without a recovery, as for a removed component."""
    closing_note: str | None = None
    """Why the problem is dismissed, if channels must get a message about that."""

    @property
    def concerns_installation(self) -> bool:
        """Whether the operator must see it, whichever namespace it alerts."""
        return self.namespace is None or self.kind == NODE_SATURATED.name

    @property
    def grouping_key(self) -> str:
        """The key that is equal for the problems that may share an incident."""
        kind, key = PROBLEM_KINDS.get(self.kind), f"{SubjectKind.COMPONENT}:{self.kind}"
        if kind is SOURCE_OFFLINE and self.host:
            return OFFLINE_HOST_KEY
        if kind is not None and kind.alone:
            return f"{key}@{self.id}"
        return f"{key}@{self.host}" if kind is not None and kind.by_host and self.host else key

    @property
    def id(self) -> str:
        """The id of the problem in incidents, which is the same on every node."""
        return _derive_id(self.kind, self.namespace, self.name)


def _derive_id(kind: str, namespace: str | None, name: str) -> str:
    return str(uuid5(_ID_SPACE, f"{kind}/{namespace or ''}/{name}"))


class ProblemKind(Value, frozen=True, kw_only=True):
    """One way in which a kind of component can fail."""

    name: str
    """The value of the metric's label, and the tag by which rules and silences select it."""
    component: str
    title: str
    """What has happened to what, with ``{}`` for the name. It also follows "Resolved:"."""
    critical: bool = False
    after: Millis = 0
    """For how long a running node must see the problem before it opens."""
    wait: Millis = 0
    """For how long after it began people get no message about it, unless it is urgent."""
    may_rest: bool = False
    """Whether a recurring silence excuses it, and the runs that its monitors miss."""
    by_host: bool = False
    """Whether its problems share an incident only if they have the same host."""
    alone: bool = False
    """Whether each problem has its own incident, because closing that accepts the problem."""
    gathers: bool = False
    """Whether further problems join its incident at any time, and only edit its messages."""
    owner: SubjectKind | None = None
    """The kind of subject after which its components are named, if they belong to one."""

    def id_of(self, namespace: str, name: str) -> str:
        """Return the id that this problem of a component has, whether or not it is open."""
        return _derive_id(self.name, namespace, name)

    def problem(
        self,
        name: str,
        *,
        cause: str,
        remedy: str,
        namespace: str | None = None,
        host: str | None = None,
        since: Millis | None = None,
        critical: bool | None = None,
    ) -> Problem:
        """Describe this problem of the component ``name``."""
        return Problem(
            kind=self.name,
            component=self.component,
            name=name[:200],
            cause=" ".join(cause.split())[:500],
            remedy=remedy,
            critical=self.critical if critical is None else critical,
            namespace=namespace,
            host=host or None,
            since=since,
        )


PROBLEM_KINDS: dict[str, ProblemKind] = {}
"""All kinds by name."""


def find_problem_kind(subject: Subject) -> ProblemKind | None:
    """Return the kind of a component's problem, which its first tag names."""
    is_component = subject.kind is SubjectKind.COMPONENT and subject.tags
    return PROBLEM_KINDS.get(subject.tags[0]) if is_component else None


def format_title(subject: Subject) -> str:
    """Return a subject's title, which for a component also says what is wrong with it.

    It is derived from the kind and not stored, so that older incidents have it too.
    """
    if subject.kind is not SubjectKind.COMPONENT or not subject.tags:
        return subject.title
    kind, name = find_problem_kind(subject), subject.name.partition("/")[2]
    if name == INSTALLATION:
        return "Problem with the Tocsin installation"
    if kind is None:
        return f"Problem with {subject.display_name}"
    return kind.title.format(name[:_MAX_NAME_IN_TITLE])


def owner_of_component(name: str) -> tuple[SubjectKind, str] | None:
    """Return the job or monitor that a component such as ``backfill/load`` belongs to, if any."""
    component, _, owner = name.partition("/")
    kinds = (kind for kind in PROBLEM_KINDS.values() if kind.component == component)
    return next(((kind.owner, owner) for kind in kinds if kind.owner), None)


def group_by_namespace(
    problems: Iterable[Problem], *kinds: ProblemKind
) -> dict[str, list[Problem]]:
    """Return the problems of some kinds, all of which belong to a namespace."""
    names, found = {kind.name for kind in kinds}, defaultdict(list)
    for problem in problems:
        if problem.kind in names:
            found[problem.namespace or ""].append(problem)
    return found


def _register(
    name: str,
    component: str,
    title: str,
    *,
    critical: bool,
    after: Millis = 0,
    wait: Millis = 0,
    may_rest: bool = False,
    by_host: bool = False,
    alone: bool = False,
    gathers: bool = False,
    owner: SubjectKind | None = None,
) -> ProblemKind:
    kind = ProblemKind(
        name=name,
        component=component,
        title=title,
        critical=critical,
        after=after,
        wait=wait,
        may_rest=may_rest,
        by_host=by_host,
        alone=alone,
        gathers=gathers,
        owner=owner,
    )
    PROBLEM_KINDS[name] = kind
    return kind


# The delay lets runners reconnect after an outage of Tocsin itself.
RUNNER_OFFLINE = _register(
    "runner_offline", "runner", "Runner {} offline", critical=True, after=MINUTE, wait=15 * MINUTE
)
RUNNER_TOO_OLD = _register("runner_too_old", "runner", "Runner {} too old", critical=True)
RUNNER_FILE_REJECTED = _register(
    "runner_file_rejected", "runner", "Configuration of runner {} rejected", critical=True
)
RUNNER_CLONED = _register(
    "runner_cloned", "runner", "Second machine with the key of runner {}", critical=True
)
CRONTAB_CHANGED = _register(
    "crontab_changed", "runner", "Crontab changed on runner {}", critical=True
)
RUNNER_CLOCK = _register("runner_clock", "runner", "Wrong clock on runner {}", critical=False)
JOB_RETIRED = _register(
    "job_retired",
    "schedule",
    "Job {} is no longer declared",
    critical=False,
    after=MINUTE,
    owner=SubjectKind.JOB,
)
SOURCE_OFFLINE = _register(
    "source_offline",
    "source",
    "No contact with scheduler {}",
    critical=True,
    after=MINUTE,
    wait=RUNNER_OFFLINE.wait,
    may_rest=True,
)
SOURCE_PROBLEM = _register(
    "source_problem", "source", "Scheduler {} not fully monitored", critical=False, after=MINUTE
)
ENTRIES_REMOVED = _register(
    "entries_removed", "source", "Jobs removed from scheduler {}", critical=False
)

LIMIT_NEAR = _register("limit_near", "limit", "Limit nearly or fully used: {}", critical=False)
CALENDAR_ENDING = _register(
    "calendar_ending", "calendar", "Calendar {} running out of dates", critical=False
)
CALENDAR_BLOCKING = _register(
    "calendar_blocking",
    "calendar",
    "Calendar {} leaves schedules without runs",
    critical=True,
    after=MINUTE,
)
CERTIFICATE_EXPIRING = _register(
    "certificate_expiring", "certificate", "Certificate {} expiring", critical=False
)
KEY_EXPIRING = _register("key_expiring", "key", "API key {} expiring", critical=False)
VAULT_FAILING = _register(
    "vault_failing", "vault", "Cannot read secrets from Vault at {}", critical=True, after=MINUTE
)
SECRET_UNREADABLE = _register(
    "secret_unreadable", "secret", "Cannot read secret {}", critical=False, after=MINUTE
)
SQS_INPUT_FAILING = _register(
    "sqs_input_failing", "queue", "Cannot read SQS queue {}", critical=True, after=MINUTE
)
SQS_MESSAGE_REJECTED = _register(
    "sqs_message_rejected", "queue", "Message from SQS queue {} rejected", critical=True
)
RETENTION_FAILING = _register(
    "retention_failing", "retention", "Cannot delete old history", critical=False, after=5 * MINUTE
)
RECORDER_STUCK = _register(
    "recorder_stuck",
    "recorder",
    "Cannot store the results of runs",
    critical=True,
    after=MINUTE // 2,
)
NODE_SATURATED = _register("node_saturated", "node", "Node {} overloaded", critical=True)
DELIVERY_REFUSED = _register(
    "delivery_refused",
    "hook",
    "Call to the trigger URL of {} refused",
    critical=True,
    owner=SubjectKind.JOB,
)
DELIVERY_INVALID = _register(
    "delivery_invalid",
    "hook",
    "Invalid call to the trigger URL of {}",
    critical=False,
    owner=SubjectKind.JOB,
)
DELIVERIES_UNATTRIBUTED = _register(
    "deliveries_unattributed", "node", "Calls to trigger URLs refused by node {}", critical=True
)
SSO_RULE_REFUSED = _register(
    "sso_rule_refused", "sso", "Single sign-on rule not in force: {}", critical=True
)
BACKUP_SKIPPED = _register(
    "backup_skipped", "backup", "Tocsin upgraded without a backup", critical=False
)
CREDENTIALS_LEFT = _register(
    "credentials_left", "person", "Credentials still known to {}", critical=False
)
BATCH_UNFINISHED = _register(
    "batch_unfinished", "batch", "Jobs of a batch not added", critical=True, after=MINUTE
)
BACKFILL_FAILING = _register(
    "backfill_failing",
    "backfill",
    "Rerun of {} failed or stalled",
    critical=True,
    after=MINUTE,
    owner=SubjectKind.JOB,
)
WORK_DROPPED = _register(
    "work_dropped",
    "undone",
    "Work of {} may not be done",
    critical=False,
    after=MINUTE,
    owner=SubjectKind.JOB,
)
PARENT_INCOMPLETE = _register(
    "parent_incomplete",
    "dependency",
    "Job {} started without all the work it depends on",
    critical=False,
    owner=SubjectKind.JOB,
)
RUNS_DROPPED = _register(
    "runs_dropped",
    "job",
    "Job {} keeps skipping runs",
    critical=False,
    by_host=True,
    owner=SubjectKind.JOB,
)
# Each monitor needs three of its own scheduled times, so they join days apart.
TWIN_HOSTS = _register(
    "twin_hosts",
    "monitor",
    "Two hosts report to {}",
    critical=False,
    by_host=True,
    owner=SubjectKind.MONITOR,
    gathers=True,
)
SCHEDULE_REFUSED = _register(
    "schedule_refused",
    "task",
    "A stop of {} would go unnoticed",
    critical=False,
    by_host=True,
    gathers=True,
)
JOB_UNUSUAL = _register(
    "job_unusual",
    "job",
    "Unusual result of job {}",
    critical=False,
    alone=True,
    owner=SubjectKind.JOB,
)
MONITOR_UNUSUAL = _register(
    "monitor_unusual",
    "monitor",
    "Unusual result of {}",
    critical=False,
    alone=True,
    owner=SubjectKind.MONITOR,
)
DISK_LOW = _register("disk_low", "disk", "Tocsin low on disk space", critical=False)
OPEN_FILES_LOW = _register(
    "open_files_low", "limit", "Tocsin near its limit of open files", critical=False
)
CLOCK_SKEWED = _register("clock_skewed", "clock", "Wrong clock on a Tocsin node", critical=False)
REDIS_FAILING = _register("redis_failing", "redis", "Tocsin cannot use Redis", critical=False)
UPGRADE_UNFINISHED = _register(
    "upgrade_unfinished", "upgrade", "Upgrade of Tocsin unfinished", critical=False
)
VACUUM_BLOCKED = _register(
    "vacuum_blocked", "database", "Vacuum of Tocsin's database blocked", critical=False
)
MASTER_KEY_MISSING = _register(
    "master_key_missing", "key", "Master key missing on a Tocsin node", critical=True
)
MASTER_KEY_LOST = _register(
    "master_key_lost", "key", "Master key of Tocsin lost from its file", critical=True
)
BACKUP_FAILING = _register(
    "backup_failing", "backup", "Daily backup of Tocsin failed", critical=False
)
# The delay lets a service manager restart the node, or a machine reboot.
NODE_LOST = _register("node_lost", "node", "Tocsin node {} lost", critical=False, after=90 * SECOND)
# The delay lets the nodes work through the overdue jobs, so that the numbers are complete.
OUTAGE_SKIPPED_RUNS = _register(
    "outage_skipped_runs",
    "outage",
    "Runs skipped or delayed while Tocsin was down",
    critical=False,
    after=10 * SECOND,
)
