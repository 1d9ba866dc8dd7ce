"""What a rehearsal says of a change, in the words that people read."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, MINUTE, at, cron, every, job
from tocsin.domain.instant import Millis, format_instant, parse_instant
from tocsin.domain.jobs.model import Job, JobStatus, Misfire, MisfirePolicy, Overlap
from tocsin.domain.rehearsal import Kind, ProposedChange, Rehearsal, rehearse, simulate_outage
from tocsin.domain.rehearsal.finding import MAX_FINDINGS_PER_KIND
from tocsin.domain.rehearsal.local_time import years_after
from tocsin.domain.schedule import Schedule
from tocsin.domain.targets.http import HttpTarget

BERLIN = "Europe/Berlin"
SINCE = parse_instant("2026-12-18T10:00:00Z")
UNTIL = parse_instant("2027-12-18T10:00:00Z")


def played(
    *changes: ProposedChange, other_jobs: tuple[Job, ...] = (), **options: object
) -> Rehearsal:
    return rehearse(changes, other_jobs, SINCE, UNTIL, **options)  # type: ignore[arg-type]


def said(before: Schedule | None, after: Schedule | None, name: str = "billing") -> list[str]:
    """What comes with a change of the schedule."""
    change = ProposedChange(
        before=None if before is None else job(name, before),
        after=None if after is None else job(name, after),
    )
    return [one.text() for one in played(change).findings if one.by_change]


def test_a_fire_that_the_clocks_skip_moves_to_the_change() -> None:
    same = cron("30 2 * * *", BERLIN)
    found = played(ProposedChange(before=job("billing", same), after=job("billing", same))).findings
    assert [(one.kind, one.by_change, one.text()) for one in found] == [
        (
            Kind.CLOCKS,
            False,
            "billing moves from 02:30 to 03:00 on 28 March, when the clocks go forward "
            "(Europe/Berlin)",
        ),
        (
            Kind.CLOCKS,
            False,
            "billing runs once, at the first 02:30, on 31 October, when the clocks go back "
            "(Europe/Berlin)",
        ),
    ]


def test_a_step_of_hours_follows_the_clock_where_it_skips_and_repeats() -> None:
    found = said(None, cron("30 */2 * * *", BERLIN))
    assert found[1:] == [
        "billing does not run at 02:30 on 28 March, when the clocks go forward (Europe/Berlin)",
        "billing runs twice at 02:30 on 31 October, when the clocks go back (Europe/Berlin)",
    ]


def test_a_weekly_job_that_moves_is_reported_once_with_its_fires() -> None:
    assert said(cron("0 9 * * MON", BERLIN), cron("0 10 * * MON", BERLIN)) == [
        "billing moves every Monday from 09:00 to 10:00: 52 runs (Europe/Berlin)"
    ]


def test_a_change_that_removes_three_fires_names_their_days() -> None:
    before = cron("0 6 24-26,31 12 *", BERLIN)
    assert said(before, cron("0 6 26 12 *", BERLIN), "payout") == [
        "payout loses 3 runs: 06:00 on 24, 25 and 31 December (Europe/Berlin)"
    ]


def test_a_job_that_ends_is_reported_with_its_last_fire() -> None:
    before = cron("0 4 * * *", BERLIN)
    after = replace(before, ends_at=parse_instant("2027-06-30T12:00:00Z"))
    assert said(before, after, "cleanup") == [
        "cleanup loses 171 runs: 04:00 every day, from 1 July on (Europe/Berlin)",
        "cleanup never runs after 04:00 on 30 June (Europe/Berlin)",
    ]


@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (
            cron("0 9 * * MON"),
            cron("0 9 * * THU"),
            "billing moves every Monday from 09:00 to Thursday at 09:00: 52 runs (UTC)",
        ),
        (
            cron("0 0 1 * *"),
            cron("0 0 15 * *"),
            "billing moves on the 1st of every month from 00:00 to the 15th at 00:00: "
            "12 runs (UTC)",
        ),
        (
            cron("0 0 L * *"),
            cron("0 0 1 * *"),
            "billing moves on the last day of every month from 00:00 to the 1st at 00:00: "
            "12 runs (UTC)",
        ),
        (
            cron("30 23 * * *"),
            cron("30 0 * * *"),
            "billing moves every day from 23:30 to 00:30 the next day: 365 runs (UTC)",
        ),
        (
            cron("0 9 * * MON-FRI"),
            cron("0 9 * * *"),
            "billing gains 105 runs: 09:00 every Saturday and Sunday (UTC)",
        ),
        (
            cron("*/5 * * * *", BERLIN),
            cron("*/10 * * * *", BERLIN),
            "billing loses 52,560 runs: every 10 minutes instead of every 5 minutes, Europe/Berlin",
        ),
        (
            cron("*/5 * * * *"),
            cron("2-59/5 * * * *"),
            "billing runs as often, at other times: every 5th minute from 2 to 57 of every hour "
            "instead of every 5 minutes, UTC",
        ),
        (
            every(7 * HOUR),
            every(5 * HOUR),
            "billing gains 500 runs: every 5 hours instead of every 7 hours",
        ),
        (
            cron("0 3 * * *"),
            cron("0 3 * * *", jitter=10 * MINUTE),
            "billing starts up to 10 minutes late instead of on time: 365 runs",
        ),
        (None, cron("0 2 * * *"), "billing is new, with 365 runs: at 02:00 every day, UTC"),
        (
            cron("0 2 * * *"),
            None,
            "billing is removed, with 365 runs: at 02:00 every day, UTC",
        ),
        (
            None,
            cron("0 0 29 2 *"),
            "billing is new, with no runs in this time: at 00:00 on the 29th (if any) of "
            "February, UTC",
        ),
    ],
)
def test_a_change_is_described_by_what_its_days_have_in_common(
    before: Schedule | None, after: Schedule | None, text: str
) -> None:
    assert said(before, after) == [text]


def test_a_zone_change_is_reported_per_period_between_clock_changes() -> None:
    assert said(cron("0 3 * * *"), cron("0 3 * * *", BERLIN)) == [
        "billing moves every day from 04:00 to 03:00, until 27 March and from 31 October on: "
        "148 runs (Europe/Berlin)",
        "billing moves every day from 05:00 to 03:00, from 28 March to 30 October: 217 runs "
        "(Europe/Berlin)",
    ]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (cron("0 3 * * *", BERLIN), cron("0 3 * * *", "Europe/Paris")),
        (cron("@hourly"), cron("0 0-23 * * *")),
        (cron("*/15 * * * *"), cron("*/15 * * * *", "America/New_York")),
        (every(MINUTE), every(MINUTE, anchor=SINCE)),
    ],
)
def test_another_way_to_write_the_same_fires_is_no_change(
    before: Schedule, after: Schedule
) -> None:
    found = played(ProposedChange(before=job("a", before), after=job("a", after)))
    assert (found.changed, found.unchanged) == (0, 1)
    assert not [one for one in found.findings if one.kind is not Kind.CLOCKS]


def test_a_finding_shared_by_many_jobs_is_reported_once() -> None:
    old, new = cron("0 9 * * *"), cron("0 10 * * *")
    names = [f"job-{number}" for number in range(40)]
    (found,) = played(
        *(ProposedChange(before=job(name, old), after=job(name, new)) for name in names)
    ).findings
    assert found.text() == (
        "job-0, job-1, job-2 and 37 others move every day from 09:00 to 10:00: 14,640 runs (UTC)"
    )
    assert sorted(found.jobs) == sorted(names)


def test_the_report_stays_short_however_much_changes() -> None:
    changes = [
        ProposedChange(
            before=None, after=job(f"job-{number}", cron(f"{number % 60} {number // 60} * * *"))
        )
        for number in range(100)
    ]
    found = played(*changes).findings
    assert len(found) == MAX_FINDINGS_PER_KIND + 1
    assert found[-1].text().endswith(" and 87 others are new, with 32,850 runs")


def at_midnight(number: int, host: str = "api.example.com", **fields: object) -> Job:
    schedule = cron("0 0 1 1 *") if number % 10 else cron("0 0 * * *")
    target = HttpTarget(url=f"https://{host}/{number}")
    return job(f"job-{number:03}", replace(schedule, **fields), target=target)  # type: ignore[arg-type]


def test_a_crowd_is_reported_with_its_minute_and_jobs() -> None:
    jobs = [at_midnight(number) for number in range(200)]
    (crowd,) = [
        one
        for one in played(
            ProposedChange(before=None, after=jobs[0]),
            other_jobs=(*jobs[1:], at_midnight(300, "elsewhere")),
        ).findings
        if one.kind is Kind.CROWD
    ]
    assert crowd.text() == (
        "200 calls go to api.example.com at 00:00 on 1 January (UTC), previous peak 199: "
        "job-000, job-001, job-002 and 197 others"
    )
    assert (crowd.host, crowd.fires, crowd.by_change) == ("api.example.com", 200, True)
    assert format_instant(crowd.at or 0) == "2027-01-01T00:00:00Z"


def test_jitter_spreads_a_crowd() -> None:
    jobs = [at_midnight(number, jitter=10 * MINUTE) for number in range(500)]
    changes = [ProposedChange(before=None, after=one) for one in jobs]
    assert [one.fires for one in played(*changes, crowd=40).findings if one.host] == [50]
    assert not [one for one in played(*changes).findings if one.host]


def test_a_job_that_takes_longer_than_its_interval_runs_into_its_next_fire() -> None:
    before, after = (
        job("import", every(interval), overlap=Overlap.SKIP) for interval in (HOUR, 10 * MINUTE)
    )
    found = played(
        ProposedChange(before=before, after=after), took={"import": 12 * MINUTE + 7}
    ).findings
    assert found[-1].text() == (
        "import took 12 minutes, and the next run may start after 10 minutes: "
        "the next run is skipped"
    )
    assert found[-1].by_change


def test_a_paused_job_has_no_fires_to_lose_and_a_finished_one_fires_again() -> None:
    paused = job("a", cron("0 9 * * *"), status=JobStatus.PAUSED)
    found = played(
        ProposedChange(before=paused, after=replace(paused, spec=job("a", every(HOUR)).spec))
    )
    assert (found.findings, found.unchanged, found.fires_after) == ([], 1, 0)
    ended = job("b", at(SINCE - HOUR), status=JobStatus.COMPLETED)
    (again,) = played(ProposedChange(before=ended, after=job("b", cron("0 9 * * *")))).findings
    assert again.text() == "b runs again, with 365 runs: at 09:00 every day, UTC"


def test_a_year_after_the_29th_of_february_is_the_28th() -> None:
    def later(text: str, years: int) -> str:
        return format_instant(years_after(parse_instant(text), years))

    assert later("2028-02-29T12:00:00Z", 1) == "2029-02-28T12:00:00Z"
    assert later("2028-02-29T12:00:00Z", 4) == "2032-02-29T12:00:00Z"
    assert later("2026-12-18T10:00:00.5Z", 1) == "2027-12-18T10:00:00.500Z"


# --- an outage


def outage(*jobs: Job, policy: MisfirePolicy | None = None) -> dict[str, tuple[int, int, Millis]]:
    """What ran, what did not, and how late, of an outage of three hours."""
    found = simulate_outage(jobs, SINCE, SINCE + 3 * HOUR, policy)
    return {one.job: (one.late, sum(one.skipped.values()), one.latest) for one in found.jobs}


def test_an_outage_is_replayed_by_the_policy_of_each_job() -> None:
    jobs = [
        job("latest", every(HOUR, anchor=SINCE)),
        job("all", every(HOUR, anchor=SINCE), misfire=Misfire(policy=MisfirePolicy.ALL)),
        job("skip", every(HOUR, anchor=SINCE), misfire=Misfire(policy=MisfirePolicy.SKIP)),
        job(
            "graceful", cron("30 12 * * *"), misfire=Misfire(policy=MisfirePolicy.SKIP, grace=HOUR)
        ),
        job("later", cron("0 13 * * *")),
    ]
    assert outage(*jobs) == {
        "latest": (1, 2, HOUR),
        "all": (3, 0, 3 * HOUR),
        "skip": (0, 3, 0),
        "graceful": (1, 0, HOUR // 2),
    }


def test_an_outage_can_be_replayed_with_another_policy() -> None:
    one = job("a", every(HOUR, anchor=SINCE), overlap=Overlap.SKIP)
    assert outage(one) == {"a": (1, 2, HOUR)}
    assert outage(one, policy=MisfirePolicy.SKIP) == {"a": (0, 3, 0)}
    # The first of them is not over when the others are looked at.
    assert outage(one, policy=MisfirePolicy.ALL) == {"a": (1, 2, 3 * HOUR)}


def test_frequent_jobs_of_an_outage_are_counted_beyond_the_limit_of_one_plan() -> None:
    assert outage(job("a", every(1_000, anchor=SINCE))) == {"a": (6, 10_794, 6_000)}


def test_an_outage_leaves_out_jobs_that_did_not_fire_then() -> None:
    assert not outage(
        job("young", every(HOUR), created_at=SINCE + 3 * HOUR),
        job("paused", every(HOUR), status=JobStatus.PAUSED),
    )
    jittered = job("late", cron("59 9 * * *", jitter=2 * HOUR))
    due = jittered.spec.schedule.due(SINCE - MINUTE, jittered.id)
    assert bool(outage(jittered)) is (due >= SINCE)


def test_gains_do_not_hide_days_that_lose_all_fires():
    lost, gained = said(cron("0 * * * *"), cron("*/10 * * 1-3 *"))
    assert lost == (
        "billing loses 6,600 runs: all runs every day, until 31 December and from 1 April on (UTC)"
    )
    assert gained.startswith("billing gains 10,800 runs")
    lost, _ = said(cron("*/15 9-17 * * *"), cron("*/5 9-17 * * 1-5"))
    assert lost == "billing loses 3,748 runs: all runs every Saturday and Sunday (UTC)"


@pytest.mark.parametrize("days", [1, 365])
@pytest.mark.parametrize(
    ("before", "per_day"), [("0 * * * *", 23), ("0 0,6,18 * * *", 2), ("0 3 * * *", 1)]
)
def test_findings_count_only_fires_in_the_window(before, per_day, days):
    change = ProposedChange(before=job("a", cron(before)), after=job("a", cron("0 0 * * *")))
    (finding,) = rehearse([change], (), SINCE, SINCE + days * 24 * HOUR).findings
    assert finding.fires == per_day * days
