"""Concurrent edits of a runner's labels, on each store."""

import asyncio

from tests.api.runners.commands import RUNNERS, lab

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
