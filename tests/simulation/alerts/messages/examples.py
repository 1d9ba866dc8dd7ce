"""Runs the stories, and collects their emails."""

import re
from functools import partial
from pathlib import Path
from typing import NamedTuple

from tests.simulation.alerts.messages.stories import STORIES
from tests.support.stories.installation import simulate_with_email

SNAPSHOT = Path(__file__).with_name("emails.txt")

_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Examples(NamedTuple):
    emails: list[str]
    """The plain texts, each of which begins with its subject."""
    subjects: list[dict]
    """What the incidents that sent them were about, as the API gives it."""


async def _report_from_host(site, name, status, **fields):
    """Name the host, as Tocsin's own clients do."""
    path, headers = f"/api/v1/monitors/{name}/reports", {"tocsin-host": "app-1"}
    await site.deployment.request("POST", path, {"status": status, **fields}, headers=headers)


def collect_examples():
    examples = Examples([], [])
    for story in STORIES:

        async def record(site, story=story):
            site.report = partial(_report_from_host, site)
            await story(site)
            assert site.inbox, story.__name__
            for _, subject, text in site.inbox:
                assert text.startswith(subject)
                examples.emails.append(_ID.sub("ID", text).replace("\r\n", "\n").strip())
            for incident in await site.incidents():
                examples.subjects.extend(incident["subjects"])

        simulate_with_email(record)
    return examples


def render(examples):
    """Number the emails, without a word that would explain them to a reader."""
    numbered = enumerate(examples.emails, 1)
    return "\n".join(f"======== {number} ========\n{text}\n" for number, text in numbered)
