"""The pages of a job and of its incident say when an alert that waits is sent."""

import re
from datetime import UTC, datetime, timedelta

from playwright.sync_api import expect

from tests.support.channels.service import Answer, answering
from tests.support.processes.process import wait_until

SENTENCE = re.compile(r"An alert is sent if the run of .*\d\d:\d\d fails too\.")


def test_a_second_chance_is_put_into_words(visit, node):
    settings = {"url": "https://hooks.example.com/team"}
    node.post("/channels", {"name": "team", "kind": "teams", "settings": settings})
    with answering(lambda _: Answer(500, "no")) as service:
        service.first.append(Answer(200, "ok"))
        job = {"name": "poll", "track": "latest", "retry": {"max_attempts": 1}}
        node.post("/jobs", job | {"schedule": {"every": "30m"}, "target": {"url": service.url}})
        path = f"/executions/{node.post('/jobs/poll/trigger', expect=202)['id']}"
        wait_until(lambda: node.get(path)["finished_at"], "it has succeeded")
        # Only a scheduled run has a second chance.
        soon = (datetime.now(UTC) + timedelta(seconds=2)).isoformat(timespec="seconds")
        edit = {"schedule": {"every": "30m", "anchor": soon}}
        node.client.patch("/api/v1/jobs/poll", json=edit).raise_for_status()
        wait_until(lambda: node.get("/incidents")["items"], "it has failed")
    look = visit()
    for page in ("jobs/poll", "incidents/1"):
        expect(look.open(f"/ns/default/{page}").get_by_text(SENTENCE)).to_be_visible()
