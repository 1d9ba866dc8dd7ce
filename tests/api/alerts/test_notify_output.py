"""``notify_output``: the output of a run is sent to channels, as cron does with ``MAILTO``."""

import pytest

from tests.api.harness import JOB, JOBS
from tests.api.runners.commands import lab, quick
from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tocsin.channels.alert_body import body_text
from tocsin.channels.texts import format_headline
from tocsin.domain.alerts.outbox import notify_output as run_output
from tocsin.domain.executions.model import ResponseExcerpt, State, close_execution
from tocsin.domain.instant import MINUTE, SECOND
from tocsin.engine.notifier_port import NotificationError

__all__ = ["lab", "quick"]

CHANNELS = "/api/v1/channels"
HOOK = {"kind": "webhook", "default": False, "settings": {"url": "https://example.com/hook"}}
PAGER = {"kind": "pagerduty", "default": False, "settings": {"routing_key": "key"}}


class Mailbox:
    """A command job whose output goes to the channel ``mail``."""

    @classmethod
    async def open(cls, lab, target=(), **fields):
        self = cls()
        self.lab, self.desk = lab, AlertDesk(lab.api.store)
        await lab.api.ask("PUT", f"{CHANNELS}/mail", status=201, json=HOOK)
        self.runner = await lab.runner("db-1", hostname="db-1")
        await lab.job(target, notify_output=["mail"], **fields)
        return self

    async def run(self, output, exit_code=0, job="export"):
        await self.finish(f"{await self.lab.trigger(job)}.1", output, exit_code)

    async def finish(self, run, output, exit_code):
        await self.runner.send(run, "take")
        if output:
            await self.runner.output(run, 0, output)
        for _ in range(2):  # A runner repeats a result whose response it has missed.
            await self.runner.send(run, "result", exit_code=exit_code)

    async def received(self, within=10 * SECOND):
        await self.desk.wait(within)
        found, self.desk.channels.news = self.desk.channels.news, []
        self.alerts = [one.notice for one in found if one.notice.output is None]
        return [one.notice for one in found if one.notice.output]


async def test_a_success_sends_its_output_once_masked_and_as_plain_text(lab):
    await lab.api.client.put("/api/v1/secrets/KEY", json={"value": "correct-horse"})
    box = await Mailbox.open(lab, {"env": {"KEY": "{{ secret.KEY }}"}})
    await box.run(b"1%\r100%\n\x1b[33m3 files changed\x1b[0m correct-horse password=hunter2\n")
    (notice,) = await box.received(2 * MINUTE)
    assert format_headline(notice) == "Output of export on db-1"
    assert notice.output.text == "100%\n3 files changed [secret] password=***"
    (delivery,) = (await lab.api.get(f"{CHANNELS}/mail/deliveries"))["items"]
    assert "output" in delivery.values()


@pytest.mark.parametrize("output", [b"", b" \n\n", b"50%\r\x1b[K"])
async def test_a_run_without_visible_output_sends_nothing(quick, output):
    box = await Mailbox.open(quick)
    await box.run(output)
    assert await box.received() == []


async def test_a_run_with_retries_sends_its_last_attempts_output_when_it_ends(quick):
    box = await Mailbox.open(quick, retry={"max_attempts": 2, "on": ["exit"]})
    execution = await quick.trigger()
    await box.finish(f"{execution}.1", b"first\n", 1)
    assert await box.received(0) == []
    await quick.retry()
    await box.finish(f"{execution}.2", b"second\n", 3)
    (notice,) = await box.received()
    assert format_headline(notice) == "Output of export on db-1 (failed)"
    assert body_text(notice).endswith("failed. exit status 3 (expected 0)\nHost: db-1\n\nsecond")


async def test_with_all_runners_one_message_has_the_output_of_every_host(quick):
    box = await Mailbox.open(quick, {"all_runners": True})
    other = await quick.runner("db-2")
    run = f"{await quick.trigger()}.1"
    await box.finish(run, b"ok\n", 0)
    box.runner = other
    await box.finish(run, b"disk full\n", 1)
    (notice,) = await box.received()
    assert notice.output.text == "db-1 | ok\ndb-2 | disk full"


async def test_a_call_sends_its_response_also_from_a_node_that_has_not_cached_the_job(api):
    await api.ask("PUT", f"{CHANNELS}/mail", status=201, json=HOOK)
    await api.create(name="report", notify_output=["mail"])
    await api.ask("POST", f"{JOBS}/report/trigger", status=202)
    (claim,) = await api.claim()
    attempt = build.attempt(1, response=ResponseExcerpt(excerpt="3 overdue", truncated=False))
    api.store._cache.clear()
    now = api.clock.now
    await api.record(
        close_execution(claim.execution, State.SUCCEEDED, None, now, attempts=(attempt,))
    )
    desk = AlertDesk(api.store)
    await desk.wait(SECOND)
    assert [one.notice.output.text for one in desk.channels.news] == ["3 overdue"]


async def test_long_output_keeps_its_start_and_its_end(quick):
    box = await Mailbox.open(quick)
    await box.run(b"first\n" + b"copied a file\n" * 10_000 + b"last\n")
    (notice,) = await box.received()
    text = notice.output.text
    assert (text[:6], text[-5:]) == ("first\n", "\nlast")
    assert "[120,010 characters omitted]" in text
    assert len(text) < 20_100


async def test_a_message_outlasts_a_broken_channel_and_a_restart(lab):
    box = await Mailbox.open(lab)
    box.desk.channels.broken["mail"] = NotificationError("refused", reference="reached ann")
    await box.run(b"3 files changed\n")
    assert await box.received() == []
    del box.desk.channels.broken["mail"]
    box.desk.start()
    (notice,) = await box.received(2 * MINUTE)
    assert (notice.repeated, notice.reference) == (True, "reached ann")


@pytest.mark.slow
async def test_a_chatty_job_is_bounded_and_displaces_neither_other_jobs_nor_alerts(quick):
    box = await Mailbox.open(quick)
    await quick.job(name="quiet", notify_output=["mail"])
    for number in range(14):
        await box.run(f"run {number}".encode())
    await box.run(b"rare", job="quiet")
    first = await box.received()
    assert len(first) == 4
    await quick.api.ask("PUT", f"{CHANNELS}/mail", json=HOOK | {"default": True})
    await box.run(b"", 1)
    assert await box.received() == []
    assert [one.notification_type for one in box.alerts] == ["opened"]
    sent = [one.output for one in (*first, *await box.received(4 * MINUTE))]
    assert [(one.text, one.dropped) for one in sent] == [
        *((f"run {number}", 0) for number in range(9)),
        ("run 13", 4),
        ("rare", 0),
    ]


async def test_a_channels_queue_is_bounded_for_all_jobs_together(lab, monkeypatch):
    monkeypatch.setattr(run_output, "MAX_WAITING", 2)
    box = await Mailbox.open(lab)
    for name in "abc":
        await lab.job(name=name, notify_output=["mail"])
        await box.run(name.encode(), job=name)
    first, last = await box.received()
    assert (first.output.text, last.output.text) == ("a", "c")
    assert "the output of 1 earlier run was not sent" in body_text(last)


@pytest.mark.parametrize(
    ("channel", "code"),
    [("mial", "unknown_channel"), ("pager", "unsuitable_channel"), ("No name", "pattern")],
)
async def test_a_missing_or_paging_channel_is_refused(api, channel, code):
    await api.ask("PUT", f"{CHANNELS}/mail", status=201, json=HOOK)
    await api.ask("PUT", f"{CHANNELS}/pager", status=201, json=PAGER)
    await api.create(name="old")
    change, expected = {"notify_output": ["mail", channel]}, [("notify_output.1", code)]
    assert await api.problems("POST", JOBS, json=JOB | change) == expected
    assert await api.problems("PUT", f"{JOBS}/new", json=JOB | change) == expected
    assert await api.problems("PUT", f"{JOBS}/old", json=JOB | change) == expected
    assert await api.problems("PATCH", f"{JOBS}/old", json=change) == expected


async def test_a_used_channel_can_neither_be_deleted_nor_become_a_pager(lab):
    box, api = await Mailbox.open(lab), lab.api
    await box.run(b"unsent")
    refused = (await api.ask("DELETE", f"{CHANNELS}/mail", status=409)).json()
    assert (refused["code"], "such as export" in refused["detail"]) == ("channel_in_use", True)
    assert await api.problems("PUT", f"{CHANNELS}/mail", json=PAGER) == [
        ("kind", "unsuitable_channel")
    ]
    await api.ask("PATCH", f"{JOBS}/export", json={"notify_output": None})
    await api.ask("DELETE", f"{CHANNELS}/mail", status=204)
    await api.ask("PUT", f"{CHANNELS}/mail", status=201, json=HOOK)
    await api.ask("PATCH", f"{JOBS}/export", json={"notify_output": ["mail"]})
    await box.run(b"new")
    assert [one.output.text for one in await box.received()] == ["new"]


async def test_output_is_kept_neither_for_a_disabled_channel_nor_for_another(quick):
    box = await Mailbox.open(quick)
    await quick.api.ask("PUT", f"{CHANNELS}/other", status=201, json=HOOK)
    await quick.api.ask("PUT", f"{CHANNELS}/mail", json=HOOK | {"enabled": False})
    await box.run(b"done\n")
    await quick.api.ask("PUT", f"{CHANNELS}/mail", json=HOOK)
    assert await box.received() == []
