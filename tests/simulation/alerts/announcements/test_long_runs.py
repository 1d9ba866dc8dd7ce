"""A time limit that Tocsin has only learned is worded as an estimate."""

import pytest

from tests.simulation.alerts.announcements.beginnings import start_after_five_successes
from tests.support.stories.clock import DAY, HOUR
from tests.support.stories.installation import simulate_with_email

LOST = "so this one counts as lost"


@pytest.mark.slow(except_for=["True"])
@pytest.mark.parametrize("has_successor", [False, True])
def test_a_run_past_its_learned_limit_is_longer_than_usual(has_successor):
    async def story(site):
        await start_after_five_successes(site)
        if has_successor:
            await site.jump(5 * DAY + 6 * HOUR)
            await site.report("etl", "started", run="next")
        await site.jump(5 * DAY + 6.5 * HOUR)
        ((_, subject, text),) = site.inbox
        assert subject == "Longer than usual: etl"
        assert "up to 10m" in text
        assert "longest_run" in text
        assert (LOST in text, "may still be running" in text) == (has_successor, not has_successor)
        summary = await site.api("GET", "/attention:summary")
        assert summary["headline"]["title"] == "etl is taking longer than usual"
        (item,) = summary["items"]
        assert item["label"] == item["details"]["subjects"][0]["label"] == "longer than usual"
        monitor = await site.api("GET", "/monitors/etl?include=condition")
        assert monitor["condition"]["summary"] == "Longer than usual"

    simulate_with_email(story)


@pytest.mark.slow
def test_a_limit_that_the_user_has_set_is_no_estimate_and_loses_no_run():
    async def story(site):
        await start_after_five_successes(site, longest_run="1h30m")
        await site.jump(5 * DAY + 6.5 * HOUR)
        ((_, subject, text),) = site.inbox
        assert subject == "Running too long: etl"
        assert "did not end within 1h30m" in text
        assert "lost" not in text

    simulate_with_email(story)
