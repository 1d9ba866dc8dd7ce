"""What a channel hears, day after day, of things that stay wrong. The first day is a Tuesday."""

import asyncio

import pytest

from tests.simulation.components.office import FIRST_MONDAY, run
from tests.support.stories.installation import STORES


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_backup_that_fails_six_nights_running_is_repeated_with_its_latest_error(store):
    async def story(site):
        await site.add_channel("program")
        for night in range(6):
            await site.go(night, 2, stay=2)
            await site.fail("backup", f"error of night {night}")
            await site.mornings(night)
        await site.go(6, 2, stay=2)
        await site.api("POST", "/monitors/backup/reports", {"status": "succeeded"})
        await asyncio.sleep(2)
        await site.mornings(6, 7)

        assert list(site.summaries()) == [1, 2, 3, 4, 5]
        for night, text in site.summaries().items():
            assert f"backup: failed {night + 1} runs in a row since Tue 12 Jan 02:00" in text
            assert f"error of night {night}" in text
        assert len(site.alerts()) == 2
        assert site.events("program") == ["opened", "closed"]

    run(story, store)


@pytest.mark.slow
def test_a_healthy_month_sends_nothing():
    async def story(site):
        await site.add_job("bill", "0 8 * * 1,4", track="every")
        for day in range(31):
            await site.go(day, 8, stay=20 if day % 7 in {2, FIRST_MONDAY} else 3)
        assert len((await site.api("GET", "/executions?state=succeeded"))["items"]) == 9
        assert site.heard == []
        assert await site.api("GET", "/attention") == {"items": [], "total": 0}

    run(story)


@pytest.mark.slow
def test_what_has_not_changed_for_a_week_is_repeated_on_mondays_until_it_fails_again():
    async def story(site):
        await site.fail("backup")
        await site.mornings(*range(1, 15))
        await site.fail("backup")
        await site.mornings(15)
        assert list(site.summaries()) == [1, 2, 3, 4, 5, FIRST_MONDAY, FIRST_MONDAY + 7, 15]

    run(story)


def test_a_mondays_summary_that_could_not_be_sent_is_made_up_for_on_tuesday():
    async def story(site):
        await site.fail("backup")
        await site.mornings(9)
        site.is_chat_down = True
        await site.mornings(FIRST_MONDAY + 7, FIRST_MONDAY + 8)
        site.is_chat_down = False
        await site.go(FIRST_MONDAY + 8, 9, stay=5)
        assert "backup: failed" in site.summaries()[FIRST_MONDAY + 8]

    run(story)


@pytest.mark.slow
def test_a_week_whose_monday_tocsin_was_down_gets_its_summary_later():
    async def story(site):
        await site.fail("backup")
        await site.mornings(9)
        await site.kill("node-1")
        await site.go(14, 3)
        await site.start("node-1")
        await asyncio.sleep(5)
        assert list(site.summaries()) == [9]
        await site.mornings(14, 15)
        assert list(site.summaries()) == [9, 14]

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_two_nodes_a_restart_and_an_edit_give_one_summary_at_eight_local_time(store):
    async def story(site):
        await site.start("node-2")
        await site.fail("backup")
        await site.go(1, 12.9)
        assert not site.summaries()
        await site.go(1, 13)
        await site.kill("node-1")
        await site.start("node-1")
        await site.add_channel("program")
        await site.go(1, 20)
        assert list(site.summaries()) == [1]
        assert "since Mon 11 Jan 19:00" in site.summaries()[1]

    run(story, store, alert_timezone="America/New_York")


@pytest.mark.slow
def test_silenced_muted_acknowledged_and_reminded_incidents_are_left_out():
    async def story(site):
        await site.api("PUT", "/rules/nag", {"when": {"names": ["reminded"]}, "remind": "12h"})
        await site.fail("muted", "a", channels=[])
        for name in ("silenced", "acknowledged", "reminded", "ignored"):
            await site.fail(name, f"the cause is {name}")
        await site.api("PUT", "/silences/quiet", {"when": {"names": ["silenced"]}})
        await site.go(0, 23)
        await site.api("POST", "/incidents/3/acknowledge")
        await site.mornings(1)
        listed = (await site.api("GET", "/attention"))["items"]
        assert [item["names"][0] for item in listed] == [
            *("ignored", "reminded", "acknowledged", "silenced", "muted")
        ]
        await site.go(1, 23)
        await site.mornings(2)

        def named(day):
            return [
                item["names"][0]
                for item in listed
                if f"{item['names'][0]}:" in site.summaries()[day]
            ]

        assert (named(1), named(2)) == (["ignored"], ["ignored", "acknowledged"])

    run(story)


def test_the_switch_decides_who_gets_it_and_sends_no_alert_again():
    async def story(site):
        await site.add_channel("program")
        await site.fail("backup")
        await site.add_chat(daily_summary=False)
        settings = {"url": "https://hooks.example.com/program", "daily_summary": True}
        await site.api("PUT", "/channels/program", {"kind": "webhook", "settings": settings})
        await site.mornings(1)
        assert (site.summaries(), len(site.alerts())) == ({}, 1)
        assert site.events("program") == ["opened", "attention.summary"]
        sent = site.messages["program"][-1]["data"]
        assert sent["items"] == (await site.api("GET", "/attention"))["items"]

    run(story)


def test_a_channel_that_fails_is_named_to_the_others():
    async def story(site):
        async def refuse():
            return 404, None

        site.hosts["hooks.example.com"] = refuse
        await site.add_channel("broken", default=False)
        await site.deployment.request("POST", "/api/v1/channels/broken/test")
        await site.mornings(0)
        assert "The channel broken could not be notified" in site.summaries()[0]

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_work_that_an_edit_loses_warns_once_and_follows_its_jobs_routing(store):
    async def story(site):
        await site.add_chat("finance", default=False)
        for name, channels in (("pay", ["finance"]), ("muted", [])):
            rule = {"when": {"kinds": ["job"], "names": [f"{name}*"]}, "channels": channels}
            await site.api("PUT", f"/rules/{name}", rule)
        await site.api("PUT", "/silences/quiet", {"when": {"names": ["silenced"]}})
        jobs = "payroll", "payments", "muted", "silenced"
        for job in jobs:
            await site.add_job(job, "0 2 25 * *")
        await site.go(1, 12)
        for job in jobs:
            await site.api("PATCH", f"/jobs/{job}", {"schedule": {"cron": "0 2 13 * *"}})
        await asyncio.sleep(100)
        await site.go(1, 14)
        await site.mornings(2, 3)

        (warning,) = site.alerts("finance")
        assert all(text in warning for text in ("payroll", "payments", "An edit moved the run"))
        assert list(site.summaries("finance")) == [3]
        assert "payroll: 1 run listed as undone work" in site.summaries("finance")[3]
        assert (site.alerts(), site.summaries()) == ([], {})

    run(story, store)


def test_a_job_that_adds_an_entry_each_night_without_an_incident_is_in_the_summary():
    async def story(site):
        await site.api("PUT", "/rules/tolerant", {"failures": 10})
        await site.add_job("bill", "0 2 */2 * *", track="every")
        site.status = 500
        for day in (1, 3, 5):
            await site.go(day, 2, stay=100)
            await site.go(day, 4)
        await site.mornings(6)
        assert site.alerts() == []
        assert "bill: 3 runs listed as undone work" in site.summaries()[6]
        assert (await site.api("GET", "/undone"))["total"] == 3

    run(story)


@pytest.mark.slow
def test_a_failure_with_an_incident_adds_no_warning_and_outlasts_it_in_the_summary():
    async def story(site):
        await site.add_job("bill", track="every")
        site.status = 500
        await site.go(0, 2, stay=100)
        site.status = 200
        await site.go(1, 2)
        await site.mornings(1)
        assert [text.split(":")[0].split()[-1].strip("*") for text in site.alerts()] == [
            *("Failed", "Recovered")
        ]
        assert "bill: 1 run listed as undone work" in site.summaries()[1]
        assert "500" in site.summaries()[1]

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_chat_that_has_had_no_message_for_sixty_days_gets_an_empty_summary(store):
    async def story(site):
        webhook = {"url": "https://hooks.example.com/ops", "daily_summary": True}
        await site.api("PUT", "/channels/ops", {"kind": "webhook", "settings": webhook})
        await site.add_chat("off", daily_summary=False)
        await site.mornings(0, 59, 60, 61, 119, 121, 122)
        assert list(site.summaries()) == [60, 121]
        assert (site.summaries("off"), site.messages["ops"]) == ({}, [])

    run(story, store)


@pytest.mark.slow
def test_an_alert_counts_as_proof_and_a_channel_that_refuses_the_summary_is_failing():
    async def story(site):
        await site.go(10, 3)
        await site.fail("backup")
        await site.api("DELETE", "/monitors/backup")
        await site.mornings(11, 69)
        assert site.summaries() == {}
        site.is_chat_down = True
        await site.mornings(71, 72)
        (item,) = (await site.api("GET", "/attention"))["items"]
        assert (item["kind"], item["names"]) == ("channel", ["chat"])
        site.is_chat_down = False
        await site.mornings(73, 74)
        assert list(site.summaries()) == [73]
        assert (await site.api("GET", "/attention"))["items"] == []

    run(story)
