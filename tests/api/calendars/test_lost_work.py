"""A calendar drops or merges a job's work only if somebody has chosen that."""

import pytest

from tests.api.harness import JOBS

OFFICE = "/api/v1/calendars/office"
PLAIN = {"url": "https://example.com/pay"}
DATED = {"url": "https://example.com/pay?day={{ period_date }}"}
PAYDAY, DAILY, MONDAYS = "0 7 25 * *", "0 7 * * *", "0 7 * * MON"
WINTER_BREAK = {"closed": ["2026-02-01..2026-02-16"]}


@pytest.fixture(autouse=True)
async def office(api):
    await api.ask("PUT", OFFICE, status=201, json={})


def job(cron, target=PLAIN, **days):
    schedule = {"cron": cron, "calendar": "office", **days}
    return {"name": "pay", "schedule": schedule, "target": target}


async def save(api, path, definition):
    """Save a job as a new one or as an edit, and return the first problem."""
    if path in {"put", "patch"}:
        await api.create(name="pay", schedule={"cron": "0 1 * * *"}, target=PLAIN)
    method, url, body = {
        "post": ("POST", JOBS, definition),
        "batch": ("POST", f"{JOBS}:batch", {"jobs": [definition]}),
        "put": ("PUT", f"{JOBS}/pay", definition),
        "patch": ("PATCH", f"{JOBS}/pay", definition),
    }[path]
    response = await api.client.request(method, url, json=body)
    assert response.status_code in {200, 201, 422}, response.text
    problem = None if response.is_success else response.json()["errors"][0]
    return problem and (problem["field"].removeprefix("jobs.0."), problem["code"])


REQUIRED, MERGED = ("schedule.when_closed", "required"), ("schedule.when_closed", "conflict")


@pytest.mark.parametrize("path", ["post", "batch", "put", "patch"])
@pytest.mark.parametrize(
    ("definition", "problem"),
    [
        pytest.param(job(PAYDAY), REQUIRED, id="a closed payday would be dropped"),
        pytest.param(job("0 7 * * FRIL"), REQUIRED, id="so would a last Friday"),
        pytest.param(job(MONDAYS), REQUIRED, id="and a week"),
        pytest.param(
            job(DAILY, repeat={"days": 14, "from": "2026-01-01"}), REQUIRED, id="and a fortnight"
        ),
        pytest.param(job(PAYDAY, when_closed="skip"), None, id="skip is a choice"),
        pytest.param(job(DAILY, business_day=-1), None, id="a business day is never closed"),
        pytest.param(job("0 7 1-5 * *"), None, id="the next day makes up for a closed one"),
        pytest.param(job(DAILY, DATED, when_closed="next"), MERGED, id="Saturday is never billed"),
        pytest.param(job("0 7 1,2 * *", DATED, when_closed="next"), MERGED, id="in a later month"),
        pytest.param(job(DAILY, when_closed="next"), None, id="without a date one run does all"),
        pytest.param(job(PAYDAY, DATED, when_closed="previous"), None, id="paydays never merge"),
        pytest.param(job(DAILY, DATED), None, id="skipped days are not moved"),
    ],
)
async def test_a_job_that_would_lose_work_is_refused(api, path, definition, problem):
    assert await save(api, path, definition) == problem


async def test_a_child_that_inherits_merged_runs_is_refused_only_if_it_sends_their_date(api):
    await api.create(**job(DAILY, when_closed="next"))
    child = {"name": "bill", "after": ["pay"]}
    assert await save(api, "post", child | {"target": DATED}) == ("after", "conflict")
    assert await save(api, "post", child | {"target": PLAIN}) is None


async def test_skip_is_returned_and_exported(api):
    created = await api.create(**job(PAYDAY, when_closed="skip"))
    (exported,) = (await api.get("/api/v1/export"))["resources"]["jobs"]
    assert created["schedule"]["when_closed"] == exported["schedule"]["when_closed"] == "skip"


async def test_a_daily_job_that_becomes_monthly_must_choose(api):
    await api.create(**job(DAILY))
    await api.ask("PATCH", f"{JOBS}/pay", status=422, json={"schedule": {"cron": PAYDAY}})


async def test_monitors_and_previews_need_no_choice(api):
    schedule = {"schedule": job(PAYDAY)["schedule"]}
    await api.ask("PUT", "/api/v1/monitors/pay", status=201, json=schedule)
    await api.ask("POST", "/api/v1/schedules:preview", json=schedule)


async def test_stating_skip_does_not_wake_a_cancelled_job(api):
    await api.create(**job(DAILY))
    await api.ask("POST", f"{JOBS}/pay/cancel")
    saved = await api.ask("PUT", f"{JOBS}/pay", json=job(DAILY, when_closed="skip"))
    assert saved.json()["status"] == "cancelled"


@pytest.mark.parametrize("path", ["put", "rehearse", "plan"])
async def test_an_edit_of_a_calendar_names_the_jobs_whose_runs_it_merges(api, path):
    await api.create(**job(MONDAYS, DATED, when_closed="next"))
    await api.create(**job(MONDAYS, when_closed="next") | {"name": "report"})
    method, url, body = {
        "put": ("PUT", OFFICE, WINTER_BREAK),
        "rehearse": ("POST", f"{OFFICE}/rehearse", WINTER_BREAK),
        "plan": (
            "POST",
            "/api/v1/plan",
            {"resources": {"calendars": [{"name": "office", **WINTER_BREAK}]}},
        ),
    }[path]
    response = await api.ask(method, url, json=body)
    said = response.headers["tocsin-warning"] if path == "put" else response.json()["warnings"][0]
    assert said.endswith("is never sent by pay (2026-02-02)")


async def test_a_stored_job_that_merges_runs_can_still_be_edited(api):
    definition = job(MONDAYS, DATED, when_closed="next")
    await api.create(**definition)
    await api.ask("PUT", OFFICE, json=WINTER_BREAK)
    await api.ask("PUT", f"{JOBS}/pay", json=definition | {"tags": ["money"]})
    await api.ask("PATCH", f"{JOBS}/pay", status=422, json={"schedule": {"cron": "0 8 * * MON"}})


async def test_the_export_of_a_job_from_before_the_rule_can_be_applied_elsewhere(api, monkeypatch):
    with monkeypatch.context() as before:
        before.setattr("tocsin.domain.calendars.lost_work.lacks_when_closed", lambda _: False)
        await api.create(**job(MONDAYS))
    exported = await api.get("/api/v1/export")
    await api.ask("DELETE", f"{JOBS}/pay", status=204)
    await api.ask("POST", "/api/v1/apply", json={"resources": exported["resources"]})
    assert (await api.get(f"{JOBS}/pay"))["schedule"]["when_closed"] == "skip"
