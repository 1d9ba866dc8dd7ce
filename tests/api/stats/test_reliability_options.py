"""The defaults and bounds of reliability reports and digests."""

import pytest

from tests.api.resources.plans import API, WEBHOOK
from tocsin.domain.errors import InvalidInput


async def test_a_period_without_a_start_has_the_thirty_days_up_to_its_end(api):
    read = api.context.services.reliability.read_period
    assert read(None, None, "2025-06-30") == read("2025-06", None, None)


async def test_a_period_has_at_least_one_day(api):
    read = api.context.services.reliability.read_period
    read(None, "2025-06-30", "2025-06-30")
    with pytest.raises(InvalidInput, match="from"):
        read(None, "2025-07-01", "2025-06-30")


@pytest.mark.parametrize(
    ("sent", "stored"),
    [
        ({"enabled": None}, ["Reliability report", "week", [], True]),
        (
            {"title": "Ops", "every": "month", "tags": ["b", "a", "b"], "enabled": False},
            ["Ops", "month", ["b", "a"], False],
        ),
    ],
)
async def test_a_digest_has_its_own_settings_or_the_defaults(api, sent, stored):
    await api.ask("PUT", f"{API}/channels/ops", status=201, json=WEBHOOK)
    saved = await api.ask("PUT", f"{API}/digests/ops", status=201, json={"channel": "ops", **sent})
    assert [saved.json()[field] for field in ("title", "every", "tags", "enabled")] == stored


async def test_only_an_enabled_digest_has_the_error_of_its_own_channel(api):
    digests = api.context.services.digests
    for name, enabled in (("off", False), ("on", True)):
        await api.context.services.channels.put(name, WEBHOOK | {"enabled": enabled})
    for channel, enabled, fails in (
        ("on", True, False),
        ("off", False, False),
        ("off", True, True),
    ):
        digest, _ = await digests.put("weekly", {"channel": channel, "enabled": enabled})
        assert bool(await digests.last_error(digest)) is fails
