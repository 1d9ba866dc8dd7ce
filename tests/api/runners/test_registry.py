"""What registering, enrolling and changing a runner check and keep."""

import pytest

from tests.support.build import NOW
from tocsin.domain.access.permissions import Action, Grant, Role
from tocsin.domain.errors import Forbidden, InvalidInput, NotFound
from tocsin.domain.instant import DAY, HOUR, MINUTE
from tocsin.services.common.scope import CallerScope


@pytest.fixture
def runners(api):
    return api.context.services.runners


@pytest.fixture
def enrolment(api):
    return api.context.services.enrolment


async def test_a_change_keeps_what_it_does_not_name(runners):
    await runners.add({"name": "host", "labels": ["db", "eu", "db"]})
    await runners.set_drained("host", drained=True)
    await runners.change("host", {"allow_schedules": True})
    runner = (await runners.rotate("host")).runner
    assert (runner.labels, runner.allow_schedules, runner.drained) == (("db", "eu"), True, True)
    runner = await runners.change("host", {"labels": []})
    assert (runner.labels, runner.allow_schedules) == ((), True)


async def test_only_newly_allowed_schedules_need_the_permission_for_commands(runners):
    limited = runners.with_scope(
        CallerScope(grant=Grant(role=Role.ADMIN, actions=frozenset({Action.ADMIN})))
    )
    await limited.add({"name": "host", "allow_schedules": False})
    with pytest.raises(Forbidden):
        await limited.change("host", {"allow_schedules": True})
    await runners.change("host", {"allow_schedules": True})
    await limited.change("host", {"allow_schedules": True, "labels": ["db"]})


async def test_a_runner_with_schedules_reserves_its_name_in_its_namespace(runners):
    await runners.add({"name": "db", "allow_schedules": True})
    await runners.change("db", {"labels": ["db"]})
    other = {"name": "web", "labels": ["eu", "db"]}
    await runners.with_scope(CallerScope(namespace="shop")).add(other)
    with pytest.raises(InvalidInput, match="would also run"):
        await runners.add(other)


async def test_a_token_lasts_from_a_minute_to_a_week(api, enrolment):
    for text in ("59s", "169h"):
        with pytest.raises(InvalidInput, match="expires_in"):
            await enrolment.create({"expires_in": text})
    for text in ("1m", None, "7d"):
        await enrolment.create({"expires_in": text})
    api.clock.now += MINUTE
    assert [token.expires_at - NOW for token in await enrolment.all()] == [HOUR, 7 * DAY]


async def test_tokens_and_names_of_another_namespace_are_out_of_reach(runners, enrolment):
    await runners.add({"name": "db"})
    other, _ = await enrolment.create({"labels": ["db"]})
    shop = enrolment.with_scope(CallerScope(namespace="shop"))
    token, _ = await shop.create({})
    assert await shop.all() == [token]
    with pytest.raises(NotFound):
        await shop.revoke(other.id)
    runner = await enrolment.enrol(token, "db", "key", address=None)
    assert (runner.namespace, runner.allow_schedules) == ("shop", False)


async def test_a_host_cannot_be_named_after_the_label_of_another_token(enrolment):
    token, _ = await enrolment.create({})
    await enrolment.create({"labels": ["eu", "db"]})
    with pytest.raises(InvalidInput, match="in use as a label"):
        await enrolment.enrol(token, "db", "key", address=None)
