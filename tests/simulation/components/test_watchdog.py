"""A ping to the watchdog means that the node can run jobs and reach a person."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, STORES, Installation, simulate

JOB = {
    "schedule": {"cron": "0 0 1 1 *"},
    "target": {"url": "https://broken.example.com/job"},
    "retry": {"max_attempts": 1},
}


class Watched(Installation):
    def __init__(self, store="sqlite"):
        super().__init__(store)
        self.pings = 0
        self.chat_status = 404
        self.hosts = {
            "watchdog.example.com": self._ping,
            "chat.example.com": self._chat,
            "broken.example.com": self._fail,
        }

    async def _ping(self):
        self.pings += 1
        return 200, None

    async def _chat(self):
        return self.chat_status, None

    async def _fail(self):
        return 500, None

    async def is_pinging(self):
        before = self.pings
        await sleep(MINUTE + 1)
        return self.pings > before

    async def add_chat(self, url="https://chat.example.com/hook", **fields):
        body = {"kind": "teams", "default": True, "settings": {"url": url}}
        await self.api("PUT", "/channels/chat", body | fields)

    async def fail_job(self, name):
        await self.api("PUT", f"/jobs/{name}", JOB)
        await self.api("POST", f"/jobs/{name}/trigger")

    async def restart_with(self, **settings):
        await self.kill("node-1")
        self.deployment.polling = self.deployment.polling | settings
        await self.start("node-1")


def watch(story, store="sqlite", **options):
    simulate(story, site=Watched(store), watchdog_url="https://watchdog.example.com/p", **options)


@pytest.mark.slow
@pytest.mark.parametrize(("path", "body"), [("/jobs/a", JOB), ("/monitors/a", {})])
def test_pings_need_a_job_or_a_monitor_but_no_channel(path, body):
    async def story(site):
        await sleep(MINUTE)
        assert site.pings == 0
        await site.api("PUT", path, body or {"schedule": {"every": "1d"}}, namespace="shop")
        assert await site.is_pinging()
        await site.api("DELETE", path, namespace="shop")
        assert not await site.is_pinging()

    watch(story, channel=False)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_pings_stop_while_an_alert_has_waited_ten_minutes_and_nothing_was_delivered(store):
    async def story(site):
        await site.add_chat()
        await site.fail_job("a")
        await site.fast_forward(8 * MINUTE)
        assert await site.is_pinging()
        await sleep(70)
        assert not await site.is_pinging()
        await site.add_chat(enabled=False)
        assert await site.is_pinging()
        await site.add_chat()
        await site.fast_forward(11 * MINUTE)
        assert not await site.is_pinging()
        site.chat_status = 200
        await site.api("POST", "/channels/chat/test")
        assert await site.is_pinging()

    watch(story, store, channel=False)


def test_a_broken_channel_beside_a_working_one_stops_no_pings_until_both_fail():
    async def story(site):
        await site.add_chat()
        await site.fail_job("a")
        await site.fast_forward(12 * MINUTE)
        assert await site.is_pinging()
        site.hosts["hooks.example.com"] = site.hosts["broken.example.com"]
        await site.api("POST", f"/incidents/{(await site.incidents())[0]['id']}/close")
        await site.fast_forward(12 * MINUTE)
        assert not await site.is_pinging()

    watch(story)


@pytest.mark.slow(except_for=["{{ secret.hook }}"])
@pytest.mark.parametrize("url", ["https://chat.example.com/hook", "{{ secret.hook }}"])
def test_pings_stop_while_no_channel_can_be_decrypted(url):
    async def story(site):
        await site.api("PUT", "/secrets/hook", {"value": "https://chat.example.com/hook"})
        await site.add_chat(url)
        await site.api("PUT", "/jobs/a", JOB)
        await site.restart_with(secret_key="cd" * 32)
        await sleep(1)
        assert not await site.is_pinging()
        error = str(await site.deployment.request("POST", "/api/v1/channels/chat/test"))
        assert "decrypt" in error
        assert "https://" not in error
        await site.add_channel()
        assert await site.is_pinging()

    watch(story, channel=False)


def test_rekey_names_a_channel_that_still_needs_an_older_key():
    async def story(site):
        await site.add_chat()
        await site.restart_with(secret_key="cd" * 32)
        await site.api("POST", "/signing:rotate", {"overlap": "0s"})
        refusal = await site.api("POST", "/secrets:rekey", status=409)
        assert "the channel chat cannot be decrypted" in str(refusal)
        await site.restart_with(secret_key=f"{'cd' * 32},{'ab' * 32}")
        assert await site.api("POST", "/secrets:rekey") == {"rekeyed": 1}

    watch(story, channel=False)
