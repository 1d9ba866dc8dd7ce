"""Properties of the repair of timers after the clock was ahead."""

from dataclasses import replace

from hypothesis import given
from hypothesis import strategies as st

from tests.support.build import DAY, MINUTE, NOW, cron, every, job, timer, window
from tocsin.domain.claims.clock_rewind import plan_rewind
from tocsin.domain.claims.misfire_and_overlap import LiveCounts, plan_fires
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.jobs.model import Misfire, MisfirePolicy

schedules = st.integers(1, 600).map(lambda minutes: every(minutes * MINUTE)) | st.sampled_from(
    [cron("* * * * *"), cron("0 9 * * *", "Europe/Berlin"), cron("*/7 8-17 * * *")]
)


@given(
    schedule=schedules,
    policy=st.sampled_from(MisfirePolicy),
    ahead=st.integers(MINUTE, 3 * DAY),
    passed=st.integers(0, DAY),
    edited=st.booleans(),
)
def test_no_future_fire_time_is_lost_in_a_rewind(
    schedule: object, policy: MisfirePolicy, ahead: int, passed: int, edited: bool
) -> None:
    of = job("one", schedule=schedule, misfire=Misfire(policy=policy))  # type: ignore[arg-type]
    rows: dict[str, Execution] = {}
    planned = timer(of)
    while planned is not None and planned.due_at <= NOW + ahead:
        plan = plan_fires(of, planned, LiveCounts(), window(NOW + ahead))
        rows |= {row.id: row for row in plan.executions}
        planned = plan.next
    assert planned is not None
    now = NOW + passed
    if edited:  # Something other than its schedule.
        of = replace(of, version=of.version + 1)

    def late() -> list[Execution]:
        return [row for row in rows.values() if max(row.fire_time, row.skipped_until or 0) > now]

    after = plan_rewind(of, planned, late(), now=now)
    status = after.timer or planned
    assert status.fire_at <= planned.fire_at
    for one in after.dropped:
        del rows[one]
    rows |= {row.id: row for row in after.changed}
    assert all(row.state is not State.SKIPPED for row in late())
    called = {row.fire_time for row in late()}
    for fire_time in of.spec.schedule.preview(now, 50):
        assert fire_time in called or fire_time >= status.fire_at
    again = plan_rewind(of, status, late(), now=now)
    assert (again.timer, again.dropped, again.changed) == (None, (), ())
