"""What decisions about periods may read. The store implements this within one transaction."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple, Protocol

from tocsin.domain.backfills.model import Backfill
from tocsin.domain.dependencies.model import Need
from tocsin.domain.dependencies.pairing import LinkedParent
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import Outage
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, Pause
from tocsin.domain.periods.starts import PastSchedule
from tocsin.domain.periods.state import Period
from tocsin.domain.runners.model import Runner
from tocsin.domain.sources.model import Source


class KeyPage(NamedTuple):
    """The newest periods of a range that have executions."""

    keys: set[PeriodKey]
    first: Millis
    """The page is complete from this time on. Earlier periods need another search."""


class MonitorRecord(NamedTuple):
    """What a monitor's stored reports say about its periods."""

    results: Mapping[Millis, bool]
    """The periods that had a run, and whether it succeeded."""
    complete_since: Millis
    """Reports from before this time may have been deleted; 0 if none is known to be."""


class PeriodReader(Protocol):
    """The stored facts about periods, as they are at ``now``."""

    now: Millis

    def preload(self, job_ids: Collection[str]) -> None:
        """Prepare for questions about many jobs, which then need fewer queries."""

    def preload_periods(
        self, periods: Iterable[tuple[str, PeriodKey]], *, since: Millis | None = None
    ) -> None:
        """Load at once the runs of many periods after ``since``, by default a day ago."""

    def may_have_windows(self, job: Job) -> bool:
        """Return ``False`` if ``preload`` has found that no run of a job has had a window."""

    def preload_past_schedules(self, job_ids: Collection[str]) -> None:
        """Load the past schedules of many jobs at once."""

    def preload_entries(self, job_ids: Collection[str], limit: int) -> None:
        """Like ``preload``, and load the first ``limit`` entries with their jobs and runs."""

    def may_have_later_work(self, job: Job, time: Millis) -> bool:
        """Return ``False`` if ``preload`` has found no run or mark that can be for a later time."""

    def has_unfinished_runs(self, job: Job) -> bool:
        """Whether a job has a pending or a claimed execution."""

    def load_periods(
        self, job: Job, keys: Collection[PeriodKey], *, for_children: bool = False
    ) -> dict[PeriodKey, Period]:
        """Return a job's periods.

        With ``for_children``, a period includes the custom runs for its time that children accept.
        """

    def derive_periods(self, job: Job, keys: Collection[PeriodKey]) -> dict[PeriodKey, Period]:
        """Return a job's periods without their doubts, which may depend on each other."""

    def find_periods_of(self, job: Job, runs: Sequence[Execution]) -> dict[str, PeriodKey]:
        """Return the period of each of a job's stored executions, by id."""

    def find_keys(
        self, job: Job, first: Millis, last: Millis, *, limit: int, unsettled: bool = False
    ) -> KeyPage:
        """Find the newest periods with executions in ``[first, last]``, from about ``limit`` rows.

        They include those whose run a parent's success is about to create.
        With ``unsettled``, periods that cannot be in progress, open or uncertain may be left out,
        and those in the window of an uncertain call count even without executions.
        """

    def find_next_runs(self, job: Job, first: Millis, last: Millis) -> set[Millis]:
        """Return the times in a range of the first run that was not skipped, and the first success.

        Only runs for scheduled times count. One that has given up on its parents is no skip here.
        """

    def load_execution(self, execution_id: str) -> Execution | None:
        """Return an execution with its body."""

    def load_job(self, job_id: str) -> Job | None:
        """Return a job as it is now."""

    def load_marks(self, subject_id: str, first: Millis, last: Millis) -> Mapping[PeriodKey, Mark]:
        """Return the marks of a job's or monitor's periods in ``[first, last]``."""

    def list_pauses(self, subject_id: str, first: Millis, last: Millis) -> Sequence[Pause]:
        """Return the pauses of a job or monitor that overlap ``[first, last]``."""

    def list_held_pauses(self, job_id: str) -> Sequence[Pause]:
        """Return a job's pauses whose work is still to be run, oldest first."""

    def find_bulk_pauses(self, began: Mapping[str, Millis]) -> set[str]:
        """Of some jobs or monitors with the start of their pause, return those in a bulk pause."""

    def list_entries(self, job: Job) -> Sequence[PeriodKey]:
        """Return a job's periods that are on the list of undone work, oldest first."""

    def find_latest_entry(self, job: Job) -> PeriodKey | None:
        """Return the entry that is listed only as an untracked job's latest time, if any."""

    def has_trigger_url(self, job: Job) -> bool:
        """Whether a job has a trigger URL."""

    def has_deleted_namesake(self, job: Job) -> bool:
        """Whether a deleted job that is still stored had a job's name."""

    def find_running_repair(self, job: Job) -> Backfill | None:
        """Return the backfill by which an unfinished repair runs this job's periods, if any."""

    def first_unplanned(self, job: Job) -> Millis | None:
        """Return a job's next scheduled time for which no execution has been created yet."""

    def list_past_schedules(self, job: Job | Monitor) -> Sequence[PastSchedule]:
        """Return the latest schedules that edits of a job have replaced, oldest first."""

    def list_later_windows(self, job: Job, time: Millis) -> Sequence[Execution]:
        """Return the first unfinished, successful and uncertain runs for periods from ``time`` on.

        These are the runs whose windows may include that time.
        """

    def list_failed_windows(self, job: Job, times: Sequence[Millis]) -> Sequence[Execution]:
        """Return the first unsuccessful calls for the periods that follow ascending ``times``."""

    def list_triggered_runs(self, job: Job, first: Millis, last: Millis) -> Sequence[Execution]:
        """Return the triggers without a date in ``[first, last]``, and the repeats of extra runs.

        Only the job's newest executions in that range are searched. Each has its body, or the
        stand-in for a long one.
        """

    def list_successes(self, job: Job, first: Millis) -> Sequence[Execution]:
        """Return a job's last few successes that were created from a time on."""

    def list_newest_calls(self, job: Job) -> Sequence[Execution]:
        """Return a job's last hundred runs that have not been dropped without an attempt."""

    def load_inputs(self, run: Execution) -> Execution:
        """Return a period's run with its attempts and its body, or a long body's stand-in."""

    def last_start(self, job: Job) -> Millis | None:
        """Return the latest due time among a job's runs that have started or are free to start."""

    def list_parents(self, job: Job) -> Sequence[LinkedParent]:
        """Return a job's parents in the order of ``after``."""

    def list_children(self, parent_id: str, limit: int) -> Sequence[Job]:
        """Return up to ``limit`` children of a job or monitor, in order of id."""

    def has_result(self, parent: LinkedParent, need: Need) -> bool:
        """Whether a parent's newest results include one that a need accepts."""

    def load_monitor_record(
        self, parent: LinkedParent, first: Millis, last: Millis
    ) -> MonitorRecord:
        """Return the results of a monitor with fixed times for ``[first, last]``."""

    def list_runners(self, namespace: str) -> Sequence[Runner]:
        """Return a namespace's runners."""

    def has_format(self, number: int) -> bool:
        """Whether the stored format has risen to a number."""

    def upgraded_at(self) -> Millis:
        """Return when the stored format rose to 7, or 0 if it began there.

        What happened earlier keeps the status that version 0.5.0 gave it.
        """

    def list_outages(self) -> Sequence[Outage]:
        """Return Tocsin's recent outages."""

    def find_source(self, monitor: Monitor) -> Source | None:
        """Return a monitor's source, if any. While it is silent, the monitor's deadlines wait."""

    def deadlines_apply(self) -> bool:
        """Whether deadlines may expire: not just after an outage, while results may be delayed."""


def load_period_of(reader: PeriodReader, job: Job, run: Execution) -> Period:
    """Return the period of one of a job's stored executions."""
    key = reader.find_periods_of(job, [run])[run.id]
    return reader.load_periods(job, [key])[key]
