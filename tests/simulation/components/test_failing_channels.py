"""A channel that a restart has repaired, as with ``TOCSIN_EGRESS_ALLOW``, works again at once."""

import asyncio

from tests.support.stories.installation import simulate


async def failing(site):
    return [channel["name"] for channel in (await site.api("GET", "/alerting"))["failing_channels"]]


def test_a_restart_retries_a_message_after_a_permanent_error():
    async def refuse():
        return 410, None

    async def story(site):
        site.hosts["hooks.example.com"] = refuse
        await site.api("POST", "/monitors", {"name": "backup"})
        await site.api("POST", "/monitors/backup/reports", {"status": "failed"})
        await asyncio.sleep(5)
        assert await failing(site) == ["ops"]
        await site.kill("node-1")
        site.hosts.clear()
        await site.start("node-1")
        await asyncio.sleep(3)
        assert (await failing(site), site.events()) == ([], ["opened"])

    simulate(story)
