"""Which channels the output of runs is queued for."""

from functools import partial

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import fail, succeed
from tests.unit.store.scenarios import finish, hourly, start
from tocsin.domain.executions.model import ResponseExcerpt
from tocsin.domain.executions.retry_policy import RetryPolicy


async def test_output_goes_to_each_enabled_channel_that_its_job_names(store):
    desk = await AlertDesk(store, channels=("ops", "dev", "unnamed")).open()
    await desk.channel("off", enabled=False)
    await start(
        store,
        a := hourly("a", notify_output=("ops", "off", "dev")),
        hourly("b", notify_output=("ops",), namespace="other"),
        hourly("retried", notify_output=("ops",), retry=RetryPolicy()),
    )

    response = ResponseExcerpt(excerpt="3 rows", truncated=False)
    printed = partial(succeed, response=response)
    await finish(store, a=printed, b=printed, retried=partial(fail, response=response))

    assert {(row.channel, row.job_id) for row in store.table("output_messages").values()} == {
        ("ops", a.id),
        ("dev", a.id),
    }
