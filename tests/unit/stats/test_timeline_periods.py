"""Pause and silence periods on a timeline."""

from dataclasses import replace

from tests.support.build import DAY, HOUR, NOW, job
from tocsin.domain.access.audit import Actor, AuditEntry, AuditSubject
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.stats.timeline_periods import MAX_RECURRENCES, job_pause_periods, silence_periods

MIDNIGHT = NOW - NOW % DAY


def noted(action: str, of: Job, at: Millis, by: str = "ana") -> AuditEntry:
    return AuditEntry(
        id=f"{at}", at=at, actor=Actor(type="key", name=by), action=f"job.{action}",
        subject=AuditSubject(type="job", id=of.id, name=of.name), namespace="default",
    )  # fmt: skip


def told(*entries: AuditEntry, of: Job) -> list[tuple[Millis, Millis | None, str | None]]:
    return [(one.since, one.until, one.by) for one in job_pause_periods(entries, {of.id: of})]


class TestPauses:
    def test_a_pause_period_lasts_until_the_resume(self) -> None:
        one = job("import")
        entries = [noted("pause", one, 10), noted("resume", one, 20, by="zoe")]
        assert told(*entries, of=one) == [(10, 20, "ana")]

    def test_a_job_that_is_paused_has_no_end_yet(self) -> None:
        one = replace(job("import"), status=JobStatus.PAUSED)
        assert told(noted("pause", one, 10), of=one) == [(10, None, "ana")]

    def test_a_deletion_ends_a_pause_period(self) -> None:
        one = replace(job("import"), status=JobStatus.DELETED, updated_at=30)
        assert told(noted("pause", one, 10), of=one) == [(10, 30, "ana")]

    def test_a_resume_without_a_recorded_pause_is_ignored(self) -> None:
        one = job("import")
        assert told(noted("resume", one, 20), of=one) == []

    def test_other_jobs_are_left_out(self) -> None:
        one = job("import")
        assert told(noted("pause", job("other"), 10), of=one) == []


def held(
    silence: Silence, since: Millis, until: Millis, *, created_at: Millis = 0
) -> list[tuple[Millis, Millis | None]]:
    return [(one.since, one.until) for one in silence_periods(silence, created_at, since, until)]


class TestSilences:
    def test_a_silence_without_a_start_applies_from_its_creation(self) -> None:
        assert held(Silence(name="a"), 0, 100, created_at=40) == [(40, None)]
        assert held(Silence(name="a", ends_at=30), 0, 100, created_at=20) == [(20, 30)]

    def test_a_silence_outside_the_range_is_left_out(self) -> None:
        silence = Silence(name="a", starts_at=10, ends_at=30)
        assert held(silence, 30, 100) == []
        assert held(silence, 0, 10) == []
        # It was over before anybody wrote it down.
        assert held(silence, 0, 100, created_at=50) == []

    def test_a_nightly_silence_has_one_period_per_night(self) -> None:
        nights = Silence(
            name="a",
            recurring=parse_schedule({"cron": "0 22 * * *"}, now=NOW),
            duration=8 * HOUR,
        )
        first = MIDNIGHT - 2 * HOUR
        assert held(nights, MIDNIGHT, MIDNIGHT + DAY) == [
            (first, first + 8 * HOUR),
            (first + DAY, first + DAY + 8 * HOUR),
        ]
        # Before it was there it was not silent.
        assert held(nights, MIDNIGHT, MIDNIGHT + HOUR, created_at=MIDNIGHT) == [
            (MIDNIGHT, first + 8 * HOUR)
        ]

    def test_overlapping_recurrences_merge(self) -> None:
        always = Silence(
            name="a", recurring=parse_schedule({"cron": "0 * * * *"}, now=NOW), duration=2 * HOUR
        )
        assert held(always, MIDNIGHT, MIDNIGHT + 3 * HOUR) == [
            (MIDNIGHT - HOUR, MIDNIGHT + 4 * HOUR)
        ]

    def test_the_number_of_recurrences_is_bounded(self) -> None:
        often = Silence(
            name="a", recurring=parse_schedule({"cron": "* * * * *"}, now=NOW), duration=1_000
        )
        assert len(held(often, MIDNIGHT, MIDNIGHT + DAY)) == MAX_RECURRENCES
