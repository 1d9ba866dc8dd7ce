"""Which failures of monitors share an incident, and what people's actions tell the channels."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, simulate


async def fail(site, monitor, host, **report):
    await site.api("PUT", f"/monitors/{monitor}", {"description": "Copies the database"})
    status, _ = await site.deployment.request(
        "POST",
        f"/api/v1/monitors/{monitor}/reports",
        {"status": "failed", **report},
        headers={"tocsin-host": host},
    )
    assert status < 300


async def groups(site):
    incidents = await site.incidents()
    return sorted(sorted(subject["name"] for subject in one["subjects"]) for one in incidents)


@pytest.mark.slow
def test_monitors_share_an_incident_only_for_a_common_cause():
    async def story(site):
        await fail(site, "a", "h1", error="exit status 2: no space on /dev/sda1 after 12 s")
        await sleep(5)
        await fail(site, "b", "h2", exit_status=2, message="hi\nno space on /dev/sda3 after 7 s\n")
        await fail(site, "c", "h1", error="exit status 3: no space on /dev/sda1 after 12 s")
        await fail(site, "d", "h1", error="exit status 2: permission denied")
        await fail(site, "dump-h3", "h3.example.com", exit_status=1)
        await fail(site, "dump-h4", "h4.example.com", exit_status=1)
        await fail(site, "e", "h4.example.com", exit_status=1)
        await fail(site, "f", "h5", exit_status=1)
        await fail(site, "g", "h6")
        await fail(site, "h", "h6")
        await sleep(1.5 * MINUTE)
        assert await groups(site) == [
            ["a", "b"], ["c"], ["d"], ["dump-h3", "dump-h4", "e"], ["f"], ["g"], ["h"]
        ]  # fmt: skip
        first, *others = (message["data"]["incident"] for message in site.messages["ops"])
        assert first["subjects"][0]["description"] == "Copies the database"
        assert 2 in [one["down_count"] for one in others if one["id"] == first["id"]]

    simulate(story)


def test_an_acknowledgement_outlasts_a_recovery_and_messages_name_the_person_and_the_note():
    async def story(site):
        for monitor in "ab":
            await fail(site, monitor, "h1", error="disk full")
        await sleep(2)
        await site.api("POST", "/incidents/1/acknowledge", {"note": "Adding a disk"})
        await site.api("POST", "/monitors/a/reports", {"status": "succeeded"})
        await sleep(2)
        assert (await site.incidents())[0]["acknowledged_at"]
        await site.api("POST", "/incidents/1/close", {"note": "Moved away"})
        await sleep(2)
        sent = {message["type"]: message["data"]["incident"] for message in site.messages["ops"]}
        acknowledged, closed = sent["incident.acknowledged"], sent["incident.closed"]
        assert acknowledged["acknowledged_note"] == "Adding a disk"
        assert closed["closed_by"] == acknowledged["acknowledged_by"] is not None
        assert closed["closed_note"] == "Moved away"

    simulate(story)


@pytest.mark.slow
def test_a_marked_period_is_not_called_a_recovery():
    async def story(site):
        async def reject():
            return 400, None

        site.hosts["app.example.com"] = reject
        settings = {"url": "https://hooks.slack.com/services/T/B/chat"}
        await site.api(
            "PUT",
            "/channels/chat",
            {"kind": "slack_webhook", "default": True, "settings": settings},
        )
        job = {"schedule": {"cron": "1 * * * *"}, "target": {"url": "https://app.example.com/"}}
        await site.api("PUT", "/jobs/pay", job)
        await sleep(1.5 * MINUTE)
        (run,) = (await site.api("GET", "/executions?state=failed"))["items"]
        await site.api(
            "POST",
            "/jobs/pay/marks",
            {"status": "done", "periods": [run["fire_time"]], "note": "Paid by hand"},
        )
        await sleep(5)
        (incident,) = await site.incidents()
        by = incident["subjects"][0]["marked_by"]
        assert incident["closing"] == "marked"
        text = site.messages["chat"][-1]["text"]
        assert f"Marked as done by {by}: pay" in text
        assert "Paid by hand" in text
        events = (await site.api("GET", "/incidents/1/timeline"))["items"]
        assert "ecovered" not in str([text, *(event["summary"] for event in events)])

    simulate(story)
