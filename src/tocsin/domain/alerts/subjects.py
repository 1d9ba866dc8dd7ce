"""The properties of jobs and monitors that alerts use."""

from dataclasses import dataclass, replace
from operator import attrgetter

from tocsin.domain.alerts.grouping.common_causes import failure_key, list_origins
from tocsin.domain.alerts.incident import AlertType, Link, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import REOPEN_QUIET, REOPEN_WITHIN
from tocsin.domain.alerts.kinds import find_kind
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.executions.model import fire_time_from_id
from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobSpec, JobStatus
from tocsin.domain.monitors.check_ins import takes_check_ins
from tocsin.domain.monitors.model import Monitor, MonitorSpec
from tocsin.domain.schedule import Schedule
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.sources.names import source_of
from tocsin.domain.targets.description import OUTPUT_CAUSE, STATUS_CAUSE
from tocsin.domain.wording.phrases import format_namespace_option

MAX_DETAIL = 500
"""How many characters of a description and of a job's target an incident keeps."""

_COPIED = ("name", "title", "description", "owner", "mention", "links", "tags", "timezone")
"""The fields of a definition that its entry in an incident follows."""
_get_copied = attrgetter(*_COPIED)


@dataclass(frozen=True, kw_only=True, slots=True)
class SubjectInfo:
    """The fields of a job's or monitor's current definition that alerting uses."""

    kind: SubjectKind
    id: str
    namespace: str
    name: str
    title: str = ""
    tags: tuple[str, ...] = ()
    owner: str | None = None
    mention: str | None = None
    links: tuple[Link, ...] = ()
    channels: tuple[str, ...] | None = None
    parent: str | None = None
    """The id of the monitor that this monitor depends on."""
    host: str | None = None
    target: str | None = None
    line: str | None = None
    """What a job runs, or a monitor's name without its source. It is only compared."""
    source: str | None = None
    """The source of a monitor, which stands for its host."""
    description: str = ""
    timezone: str | None = None
    one_off: bool = False
    job_spec: JobSpec | None = None
    has_succeeded: bool = False
    """For a job with a next chance: whether one of its recent runs has succeeded."""
    is_tracked: bool = False
    """Set only for a job whose call may have worked."""
    recent_calls: tuple[bool, ...] | None = None
    """For a dispensable one-off call: whether the last such calls to its host have succeeded."""
    monitor_spec: MonitorSpec | None = None
    takes_check_ins: bool = False
    """Whether an application sets the monitor's settings, which an edit would end."""
    failures: int = 1
    """A monitor's own threshold of consecutive failures."""
    reopen_within: Millis = REOPEN_WITHIN
    reopen_quiet: Millis = REOPEN_QUIET
    edited_at: Millis | None = None
    """When the definition was last edited, if ever."""
    changed: str | None = None
    """A description of the last edit, for notifications."""
    stopped_at: Millis | None = None
    """When a job was paused or cancelled."""

    @property
    def never_repeats(self) -> bool:
        """Whether it is a job that must never repeat a call."""
        return self.job_spec is not None and self.job_spec.delivery is DeliveryMode.AT_MOST_ONCE

    @property
    def tolerates_runs(self) -> bool:
        """Whether its own definition lets a single bad run go unannounced."""
        has_misses = self.monitor_spec is not None and self.monitor_spec.misses > 1
        has_next_chance = self.job_spec is not None and self.job_spec.has_next_chance
        return self.failures > 1 or has_misses or has_next_chance

    def could_tolerate(self, subject: Subject, recovered_at: Millis) -> bool:
        """Whether it is a frequent monitor whose very next run has ended its problem."""
        schedule = None if self.monitor_spec is None else self.monitor_spec.schedule
        gap = None if schedule is None or self.takes_check_ins else schedule.shortest_gap()
        return gap is not None and gap <= HOUR and recovered_at < subject.since + 2 * gap

    def is_expected(self, signal: Signal) -> bool:
        """Whether a problem may alert. For a paused or cancelled job, only later runs may.

        The signal that announces a pause by a rule always may.
        """
        if self.stopped_at is None or signal.paused_by is not None:
            return True
        run = signal.execution_id
        return run is not None and fire_time_from_id(run) > self.stopped_at

    @property
    def parent_grouping_key(self) -> str | None:
        """The key that groups monitors into one incident when their parent monitor is down."""
        return None if self.parent is None else f"parent:{self.parent}"

    def grouping_key(self, signal: Signal) -> str | None:
        """Return the key that groups jobs or monitors that fail for the same reason."""
        any_host = find_kind(self.kind, signal.trouble).joins_any_host or signal.offline_runners
        host = (signal.host or self.host) if self.kind is SubjectKind.JOB else None
        cause = signal.cause
        if not (cause and host) or any_host or cause.startswith((OUTPUT_CAUSE, STATUS_CAUSE)):
            return cause
        return f"{cause}@{host}"

    def origins(self, cause: str | None, subject: Subject) -> tuple[str, ...]:
        """Return the host and the line that a failure with a bare exit status comes from."""
        line = self.line
        if line and subject.host and self.kind is SubjectKind.MONITOR and self.source is None:
            # One line on many hosts reports to monitors such as `backup-$(hostname)`.
            host = subject.host.lower()
            line = line.replace(host, "").replace(host.partition(".")[0], "")
        return list_origins(cause, self.source or subject.host, line)

    def build_subject(self, signal: Signal, trouble: AlertType) -> Subject:
        """Build this job's or monitor's entry in an incident from a failure event."""
        host = signal.host or self.host
        key = failure_key(signal.cause, host, signal.http_status)
        is_failed_job = self.kind is SubjectKind.JOB and find_kind(self.kind, trouble).is_failure
        subject = Subject(
            kind=self.kind,
            id=self.id,
            name=self.name,
            trouble=trouble,
            since=signal.at if signal.since is None else signal.since,
            outage_end=signal.outage_end,
            last_at=signal.at,
            count=signal.count,
            error=signal.error,
            host=host,
            failure_key=key if is_failed_job else None,
            output=signal.output,
            from_worker=signal.from_worker,
            target=self.target,
            hint=self._build_hint(signal, trouble),
            execution_id=signal.execution_id,
            changed=self.changed,
            awaited=signal.awaited,
            needs_check=signal.may_have_worked and (self.never_repeats or self.is_tracked),
            is_estimate=signal.is_estimate,
            never_repeats=self.never_repeats,
            caused_by=signal.blocked_by if self.parent is None else (self.parent,),
            offline_runners=signal.offline_runners,
        )
        return self.refresh_subject(subject)

    def _build_hint(self, signal: Signal, trouble: AlertType) -> str | None:
        """Add how to recover a one-off job, because no later run makes up for it."""
        has_ended = signal.execution_id is not None and not signal.unfinished
        is_lost = has_ended and find_kind(self.kind, trouble).counts_runs
        if not (self.one_off and self.kind is SubjectKind.JOB and is_lost):
            return signal.hint
        command = (
            f"tocsin runs retry {signal.execution_id}{format_namespace_option(self.namespace)}"
        )
        advice = f"To run this one-off job again: `{command}`"
        if signal.may_have_worked and (self.never_repeats or self.is_tracked):
            advice = "Check whether the work is done before you decide about it in `tocsin undone`."
        return f"{signal.hint} {advice}" if signal.hint else advice

    def refresh_subject(self, subject: Subject) -> Subject:
        """Update a job's or monitor's entry in an incident with its name, tags and contacts."""
        if subject.paused_by_rule and self.stopped_at is None:
            subject = replace(subject, changed=self.changed, is_paused=False)
        copied = _get_copied(self)
        if copied == _get_copied(subject):  # A review does this for up to 10,000 subjects.
            return subject
        return replace(subject, **dict(zip(_COPIED, copied, strict=True)))


def job_info(job: Job) -> SubjectInfo | None:
    """Extract the fields of a job that alerting uses; ``None`` if the job was deleted."""
    if job.status is JobStatus.DELETED:
        return None
    spec = job.spec
    stopped = job.is_paused or job.status is JobStatus.CANCELLED
    return SubjectInfo(
        kind=SubjectKind.JOB,
        id=job.id,
        namespace=job.namespace,
        name=job.name,
        tags=spec.tags,
        description=mask_credentials(spec.description)[:MAX_DETAIL],
        owner=spec.owner,
        links=spec.links,
        host=spec.target.host,
        line=spec.target.command_line,
        target=mask_credentials(spec.target.label)[:MAX_DETAIL] or None,
        timezone=own_timezone(spec.schedule),
        one_off=spec.schedule.is_once,
        job_spec=spec,
        edited_at=job.updated_at if job.updated_at > job.created_at else None,
        stopped_at=(job.paused_at or job.updated_at) if stopped else None,
    )


def monitor_info(monitor: Monitor, parent: str | None) -> SubjectInfo:
    """Extract the fields of a monitor that alerting uses; ``parent`` is its parent monitor's id."""
    spec, source = monitor.spec, source_of(monitor.name) if monitor.has_adapter else None
    return SubjectInfo(
        kind=SubjectKind.MONITOR,
        id=monitor.id,
        namespace=monitor.namespace,
        name=monitor.name,
        title=spec.title,
        line=monitor.line,
        source=source,
        description=mask_credentials(spec.description)[:MAX_DETAIL],
        tags=spec.tags,
        owner=spec.owner,
        mention=spec.mention,
        links=spec.links,
        channels=spec.channels,
        parent=parent,
        monitor_spec=spec,
        takes_check_ins=takes_check_ins(monitor),
        failures=spec.failures,
        reopen_within=REOPEN_WITHIN if spec.reopen_within is None else spec.reopen_within,
        reopen_quiet=REOPEN_QUIET if spec.reopen_quiet is None else spec.reopen_quiet,
        timezone=own_timezone(spec.schedule),
        one_off=spec.schedule is not None and spec.schedule.is_once,
        edited_at=monitor.updated_at if monitor.updated_at > monitor.created_at else None,
    )


def own_timezone(schedule: Schedule | None) -> str | None:
    """Return the zone of a schedule's alerts; ``None`` for UTC, which is only the default."""
    return None if schedule is None or schedule.timezone == "UTC" else schedule.timezone


def as_subject(owner: Job | Monitor, trouble: AlertType = AlertType.FAILED) -> Subject:
    """Convert a job or monitor to the form that the filters of rules and silences match against."""
    kind = SubjectKind.JOB if isinstance(owner, Job) else SubjectKind.MONITOR
    return named_subject(kind, owner.id, owner.name, owner.spec.tags, trouble)


def named_subject(
    kind: SubjectKind,
    subject_id: str,
    name: str,
    tags: tuple[str, ...] = (),
    trouble: AlertType = AlertType.FAILED,
) -> Subject:
    """Return a subject that serves only to be matched against rules and silences."""
    return Subject(
        kind=kind, id=subject_id, name=name, trouble=trouble, since=0, last_at=0, tags=tags
    )


def refresh_entry(subject: Subject, info: SubjectInfo | None, namespace: str) -> Subject:
    """Update a subject's name, tags and contacts in an incident of ``namespace``.

    The entry stays as it is if the subject was deleted (``info`` is ``None``) or now belongs to
    another namespace.
    """
    return subject if info is None or info.namespace != namespace else info.refresh_subject(subject)
