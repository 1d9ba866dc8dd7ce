"""The status and history of a program that has registered itself."""

import pytest

from tests.support.build import NOW, SECOND
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.errors import InvalidInput, NotFound
from tocsin.services.common.scope import CallerScope
from tocsin.services.monitors.json_reports import Sender
from tocsin.services.monitors.self_registration import MAX_DETAILS, status_name
from tocsin.services.monitors.self_registration_fields import extract_schedule

WHO = {"scheduler_id": "billing", "service_name": "shop", "job_name": "invoices"}
SENDER = Sender(source="api", host="web-1")


@pytest.fixture
async def programs(api):
    await api.context.services.schedulers.register(WHO)
    return api.context.services.schedulers


async def test_the_status_is_always_the_last_one_reported(api, programs):
    for word in ("completed", "failed", " Completed ", "pending", "running", "failed", "running"):
        api.clock.now += SECOND
        program = await programs.record_status("billing", {"status": word}, sender=SENDER)
        assert (program.status, program.timestamp) == (word.strip().lower(), api.clock.now)


async def test_repeating_running_continues_one_run(api, programs):
    await api.context.services.monitors.patch("billing", {"stale_after": None})
    for _ in range(2):
        api.clock.now += SECOND
        program = await programs.record_status("billing", {"status": "running"}, sender=SENDER)
    (run,) = program.state.runs
    assert (run.started_at, run.restarted_at) == (NOW + SECOND, None)


@pytest.mark.parametrize(("excess", "ignored"), [(0, ()), (1, ("metadata",))])
async def test_a_report_counts_without_metadata_that_is_too_long(programs, excess, ignored):
    body = {"status": "failed", "metadata": {"a": "x" * (MAX_DETAILS - len('{"a":""}') + excess)}}
    assert (await programs.record_status("billing", body, sender=SENDER)).ignored_fields == ignored
    program, (report,) = await programs.history("billing", 10)
    assert (status_name(report), program.state.host) == ("failed", "web-1")


@pytest.mark.parametrize(
    "scope", [{"namespace": "team"}, {"grant": Grant(role=Role.EDITOR, tags=frozenset({"etl"}))}]
)
async def test_a_program_is_hidden_from_other_namespaces_and_tags(programs, scope):
    stranger = programs.with_scope(CallerScope(**scope))
    assert await stranger.list() == []
    with pytest.raises(NotFound):
        await stranger.get("billing")


@pytest.mark.parametrize("name", [True, "  "])
async def test_a_boolean_or_blank_name_counts_as_missing(programs, name):
    with pytest.raises(InvalidInput, match="job_name"):
        await programs.register(WHO | {"job_name": name})


@pytest.mark.parametrize(
    "names", [("schedule", "cron_expression"), ("cron_expression", "cron"), ("cron",)]
)
def test_the_fields_for_a_schedule_have_an_order_of_precedence(names):
    assert extract_schedule(dict.fromkeys(names, "0 1 * * *"), NOW)[0] == names[0]
