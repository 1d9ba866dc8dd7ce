"""How refused deliveries reach the store, from which they alert."""

from tests.api.hooks.deliveries import new_url
from tests.support.build import MINUTE, NOW
from tocsin.domain.hooks.refusals import RefusalReason
from tocsin.services.hooks.failures import FailedDeliveries


async def new_token(api):
    await api.create(name="job")
    return (await new_url(api)).rpartition("/")[2]


async def test_a_repeated_refusal_is_stored_once_a_minute(api):
    hooks = api.context.services.hooks
    job = await hooks.find_job(await new_token(api))
    for elapsed, stored in ((0, 0), (MINUTE - 1, 0), (MINUTE, MINUTE)):
        api.clock.now = NOW + elapsed
        await hooks.report_refusal(job, next(iter(RefusalReason)), "why")
        assert [refusal.at for refusal in await api.store.list_refusals()] == [NOW + stored]


async def test_a_delivery_that_fails_during_a_report_is_in_the_next_one(api, monkeypatch):
    token, failures = await new_token(api), FailedDeliveries(api.store, "node-a")
    add = api.store.add_failed_deliveries

    def fail_meanwhile(*arguments, **options):
        failures.note_failed(token, NOW + 1)
        return add(*arguments, **options)

    failures.note_failed(token, NOW)
    with monkeypatch.context() as patch:
        patch.setattr(api.store, "add_failed_deliveries", fail_meanwhile)
        await failures.step(NOW + 1)
    await failures.step(NOW + 2)
    assert [refusal.failures.count for refusal in await api.store.list_refusals()] == [2]
