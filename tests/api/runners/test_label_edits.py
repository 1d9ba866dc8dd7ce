"""Concurrent edits of a runner's labels, on each store."""

import asyncio

from tests.api.runners.commands import RUNNERS, FakeRunner, lab

__all__ = ["lab"]

URL = f"{RUNNERS}/db-1"


async def test_of_simultaneous_edits_of_one_revision_only_one_is_saved(lab):
    def relabel(label, headers=None):
        return lab.api.client.patch(URL, json={"labels": [label]}, headers=headers)

    await lab.runner("db-1")
    await lab.api.ask("POST", f"{URL}/rotate", status=200)
    assert (await relabel("db")).json()["revision"] == 1

    responses = await asyncio.gather(*(relabel(one, {"If-Match": '"1"'}) for one in "abc"))
    saved, *refused = sorted(responses, key=lambda one: one.status_code)
    assert [(one.status_code, one.json()["code"]) for one in refused] == [
        (412, "version_mismatch")
    ] * 2
    stored = await lab.api.get(URL)
    assert (stored["labels"], stored["revision"]) == (saved.json()["labels"], 2)

    unconditional = await asyncio.gather(*map(relabel, "def"))
    assert sorted(one.json()["revision"] for one in unconditional) == [3, 4, 5]


async def test_a_runner_keeps_its_jobs_when_its_labels_change(api):
    made = await api.ask(
        "POST", RUNNERS, status=201, json={"name": "db-1", "allow_schedules": True}
    )
    await FakeRunner(
        api, made.json()["key"], schedules={"backup": {"schedule": {"cron": "0 2 * * *"}}}
    ).poll()
    await api.ask("PATCH", f"{RUNNERS}/db-1", json={"labels": ["eu"]})
    assert (await api.get("/api/v1/jobs/db-1.backup"))["managed_by"] == "db-1"


async def test_the_name_of_a_runner_without_schedules_may_be_a_label(api):
    for body in ({"name": "db"}, {"name": "spare", "labels": ["db"]}):
        await api.ask("POST", RUNNERS, status=201, json=body)
