"""Renewal of tokens, on a manual clock."""

import asyncio

import pytest

from tocsin.delivery.auth.oauth2 import bearer_token
from tocsin.delivery.auth.tokens import TokenCache
from tocsin.delivery.http import CallFailed


class Provider:
    def __init__(self):
        self.now, self.requests, self.down = 0, 0, False
        self.responding = asyncio.Event()
        self.responding.set()
        self.cache = TokenCache(self.fetch, lambda: self.now)

    async def fetch(self):
        self.requests += 1
        await asyncio.sleep(0)
        await self.responding.wait()
        if self.down:
            raise CallFailed("connection", "refused")
        return bearer_token(f"token-{self.requests}", 3_600)

    async def at(self, now):
        self.now = now
        token = await self.cache.get()
        await self.cache.task
        return token


async def test_a_token_is_renewed_in_the_background_and_a_late_rejection_keeps_the_new_one():
    provider = Provider()
    first = await provider.at(0)
    assert (await provider.at(2_699), provider.requests) == (first, 1)
    assert (await provider.at(2_700), provider.requests) == (first, 2)
    provider.cache.report_rejection(first, 401)
    assert await provider.at(2_701) is not first
    assert provider.requests == 2


async def test_a_token_outlasts_an_outage_but_is_never_sent_close_to_its_expiry():
    provider = Provider()
    first = await provider.at(0)
    provider.down = True
    assert await provider.at(3_000) is await provider.at(3_539) is first
    for _ in range(100):
        with pytest.raises(CallFailed, match="refused"):
            await provider.at(3_540)
    assert provider.requests == 4
    provider.down = False
    assert await provider.at(3_541) is not first


async def test_a_cancelled_call_does_not_cancel_the_shared_fetch():
    provider = Provider()
    cancelled, waiting = (asyncio.create_task(provider.cache.get()) for _ in "12")
    await asyncio.sleep(0)
    cancelled.cancel()
    await waiting
    assert provider.requests == 1


async def test_calls_do_not_wait_for_a_provider_that_just_failed():
    provider = Provider()
    provider.down = True
    with pytest.raises(CallFailed):
        await provider.at(0)
    provider.now, provider.down = 1, False
    provider.responding.clear()
    fetch = provider.cache.refresh_if_due()
    provider.now = 2
    with pytest.raises(CallFailed, match="refused"):
        await provider.cache.get()
    provider.responding.set()
    assert await fetch is await provider.cache.get()


async def test_waiting_calls_are_limited_across_credentials():
    providers = [Provider(), Provider()]
    for one in providers:
        one.responding.clear()
        one.cache.refresh_if_due()
        one.now = 1
    waiting = asyncio.gather(*(one.cache.get() for one in providers * 125))
    await asyncio.sleep(0)
    with pytest.raises(CallFailed, match="too many"):
        await providers[0].cache.get()
    for one in providers:
        one.responding.set()
    await waiting


@pytest.mark.parametrize(("status", "interval"), [(401, 1), (403, 60)])
async def test_a_job_that_is_always_rejected_does_not_fetch_a_token_for_each_run(status, interval):
    provider = Provider()
    for run in range(10):
        provider.cache.report_rejection(await provider.at(run * interval), status)
    assert provider.requests == 2


@pytest.mark.parametrize("status", [401, 403])
async def test_a_rejected_token_stays_until_a_new_one_arrives(status):
    provider = Provider()
    first = await provider.at(0)
    provider.down = True
    provider.cache.report_rejection(first, status)
    assert await provider.at(1) is first
    provider.down = False
    await provider.at(2)
    assert await provider.at(3) is not first


async def test_only_a_401_makes_calls_wait_for_the_replacement():
    provider = Provider()
    first = await provider.at(0)
    provider.cache.report_rejection(first, 403)
    assert await provider.at(1) is first
    second = await provider.at(2)
    provider.responding.clear()
    provider.cache.report_rejection(second, 401)
    assert await provider.cache.get(0) is second
    provider.responding.set()
    assert await provider.cache.get() not in {first, second}
