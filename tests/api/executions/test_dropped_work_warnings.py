"""How long the warning about runs that an outage dropped stays."""

from tests.support.build import HOUR, MINUTE
from tests.support.store.operations import take_steps
from tocsin.services.periods.problems import check_undone_work


async def test_a_warning_is_dismissed_once_it_is_reported_and_an_hour_old(api):
    await api.create(schedule={"cron": "0 * * * *"}, track="every")
    api.clock.now += 3 * HOUR + 30 * MINUTE
    await api.run()
    await take_steps(api.store, api.clock.now)
    end = api.clock.now + HOUR
    known = await check_undone_work(api.store, [], end)
    for now, dismissed in ((end - 1, False), (end, False), (end, True)):
        [warning] = await check_undone_work(api.store, known, now)
        assert warning.dismissed is dismissed
