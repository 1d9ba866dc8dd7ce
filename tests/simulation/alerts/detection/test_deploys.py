"""A deploy of the application that a job calls: what is retried, and what the alert advises."""

import re

import pytest

from tests.support.stories.clock import HOUR, MINUTE
from tests.support.stories.installation import simulate_with_email
from tocsin.cli.jobs.presets import apply_preset

START = 2 * HOUR
NIGHTLY = {"schedule": {"cron": "0 2 * * *"}, "target": {"url": "https://app.example.com/work"}}
ADVICE = "update the job with --max-attempts 6 --retry-initial 10s."


async def deploy(site, job, failure, seconds):
    """Let the application fail for some seconds from the job's time, and wait for the result."""

    async def respond():
        if site.time >= START + seconds:
            site.ledger["work"].append(site.time)
            return 200, None
        if failure == "refused":
            raise ConnectionRefusedError
        return failure, None

    site.receivers["work"] = respond
    await site.api("PUT", "/jobs/work", job)
    await site.jump(START, stay=min(2 * seconds + 30, 6 * MINUTE))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "failure", "seconds"),
    [("latest", 502, 20), ("every", 503, 270), ("never-twice", "refused", 270)],
)
def test_a_preset_loses_no_run_and_sends_nothing(preset, failure, seconds):
    async def story(site):
        await deploy(site, apply_preset(preset, NIGHTLY), failure, seconds)
        assert (len(site.ledger["work"]), site.inbox) == (1, [])

    simulate_with_email(story)


@pytest.mark.slow
@pytest.mark.parametrize("status", [502, 503])
def test_a_call_that_must_never_repeat_alerts_at_any_response(status):
    async def story(site):
        await deploy(site, apply_preset("never-twice", NIGHTLY), status, 20)
        ((sent_at, _, text),) = site.inbox
        assert (site.ledger["work"], sent_at < START + 20) == ([], True)
        assert "--" not in text

    simulate_with_email(story)


@pytest.mark.parametrize(
    ("failure", "retry", "advice"),
    [
        (502, {}, ADVICE),
        (503, {"max_attempts": 1}, ADVICE),
        ("refused", {}, ADVICE),
        (503, {"factor": 1}, "--retry-initial 10s --retry-factor 2 --retry-max 5m."),
        (500, {}, None),
        (503, {"on": ["dns"]}, None),
        (503, {"initial": "5s"}, None),
    ],
)
def test_an_alert_after_brief_retries_gives_the_options_for_longer_ones(failure, retry, advice):
    async def story(site):
        await deploy(site, NIGHTLY | {"retry": retry}, failure, 40)
        ((_, _, text),) = site.inbox
        assert advice in text if advice else not re.search("--[a-z]", text)
        assert "--preset" not in text

    simulate_with_email(story)
