"""Boards of real monitors, kept up to date in a Slack channel by one node at a time."""

from collections.abc import Callable
from itertools import count
from uuid import uuid4

import pytest

from tests.support.alerts.alerts import NOW
from tests.support.channels.slack import TOKEN, FakeSlack
from tests.support.store.stores import InMemory
from tests.unit.channels.transports import Reached
from tocsin.channels import boards
from tocsin.channels.boards import BoardUpdater
from tocsin.channels.port import Transport
from tocsin.domain.instant import HOUR
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.services.alerts.boards import BoardService
from tocsin.services.monitors.service import MonitorService
from tocsin.services.secrets.cache import Vault
from tocsin.store.port.documents import Document, DocumentKind

OPENED = NOW // (24 * HOUR) * (24 * HOUR)


class Night:
    """A namespace with a Slack channel, two monitors and a board from midnight to six."""

    def __init__(self, slack: FakeSlack, transport: Transport) -> None:
        self.now = OPENED - HOUR
        self.slack = slack
        self.store = InMemory()
        ids = (f"01a00000-0000-7000-8000-{number:012x}" for number in count(1))
        self.new_id: Callable[[], str] = lambda: next(ids)
        shared = {"store": self.store, "now": lambda: self.now, "new_id": self.new_id}
        self.monitors = MonitorService(**shared, max_monitors=100)
        self.service = BoardService(**shared)
        self.nodes = [
            BoardUpdater(
                store=self.store,
                transports=Reached(transport),
                cipher=None,
                vault=Vault(store=self.store, cipher=None, now=lambda: self.now),
                public_url="",
            )
            for _ in range(2)
        ]

    async def begin(self) -> Night:
        settings = {"token": TOKEN, "channel": "#ops", "api_url": self.slack.url}
        channel = Document(
            kind=DocumentKind.CHANNEL,
            namespace="default",
            name="ops",
            created_at=self.now,
            updated_at=self.now,
            data={"kind": "slack", "settings": settings},
        )
        await self.store.put_document(channel, if_version=None)
        for name in ("first", "second"):
            await self.monitors.create({"name": name, "schedule": {"cron": "30 1 * * *"}})
        await self.service.put("night", {"channel": "ops", "window": "00:00-06:00"})
        return self

    async def report(self, name: str, said: ReportStatus, **fields) -> None:
        found = await self.monitors.get(name)
        report = Report(id=self.new_id(), status=said, at=self.now, **fields)
        await self.store.ingest_reports([(found.monitor.id, report)], apply_report)

    async def at(self, hours: float) -> int:
        self.now = OPENED + round(hours * HOUR)
        self.slack.now = self.now / 1_000
        return sum([await node.step(self.now) for node in self.nodes])


async def test_a_night_on_the_board(slack: FakeSlack, slack_transport: Transport) -> None:
    night = await Night(slack, slack_transport).begin()
    assert await night.at(-0.5) == 0, "the window has not opened"
    assert await night.at(0) == 1, "one of two nodes sends it"
    await night.at(1.5)
    await night.report("first", ReportStatus.SUCCEEDED)
    await night.report("second", ReportStatus.FAILED)
    assert await night.at(1.51) == 1, "at once, since something failed"
    (board,) = slack.ops.read
    assert "Failed" in board.seen
    await night.report("second", ReportStatus.SUCCEEDED)
    await night.at(2.6)
    assert await night.at(6.01) == 1, "a summary"
    assert "all clear" in " ".join(post.seen for post in slack.ops.thread(board)).lower()
    assert await night.at(6.5) == 0


async def test_a_program_without_a_schedule_that_never_ran_is_not_all_clear(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    night = await Night(slack, slack_transport).begin()
    await night.monitors.create({"name": "registered"})
    await night.at(1.5)
    for name in ("first", "second"):
        await night.report(name, ReportStatus.SUCCEEDED)
    await night.at(6.01)
    (summary,) = slack.ops.thread(slack.ops.posts[0])
    assert "registered" in summary.seen
    assert "All clear" not in summary.seen


async def test_an_error_shows_on_the_board_and_its_channel_until_it_is_over(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    night = await Night(slack, slack_transport).begin()
    board = await night.service.get("night")
    slack.ops.archived = True
    assert await night.at(0) + await night.at(0.1) == 0
    error = await night.service.last_error(board)
    assert "archived" in str(error)
    assert await night.store.failing_channels(None) == {("default", "ops"): f"board night: {error}"}
    slack.ops.archived = False
    assert await night.at(0.2) == 1
    assert await night.service.last_error(board) is None
    history = await night.store.list_deliveries("default", "ops")
    assert [one.error is None for one in history] == [True, False]


async def test_a_failure_beyond_the_first_page_of_monitors_is_shown(
    slack: FakeSlack, slack_transport: Transport, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(boards, "PAGE", 1)
    night = await Night(slack, slack_transport).begin()
    await night.at(1.5)
    await night.report("second", ReportStatus.FAILED)
    await night.at(1.51)
    assert "Failed" in slack.ops.read[0].seen


@pytest.mark.parametrize(
    ("hour", "fields", "notified"),
    [
        (1, {"tags": ["nightly"]}, ["mail", "ops"]),
        (7, {"tags": ["nightly"]}, ["mail"]),
        (1, {}, ["mail"]),
        (1, {"tags": ["nightly"], "channels": []}, []),
    ],
)
async def test_a_failure_is_posted_beside_the_board_though_its_channel_is_no_default(
    slack: FakeSlack,
    slack_transport: Transport,
    hour: int,
    fields: dict[str, object],
    notified: list[str],
) -> None:
    night = await Night(slack, slack_transport).begin()
    await night.service.put(
        "night", {"channel": "ops", "window": "00:00-06:00", "tags": ["nightly"]}
    )
    default = Document(
        kind=DocumentKind.CHANNEL,
        namespace="default",
        name="mail",
        created_at=night.now,
        updated_at=night.now,
        data={"kind": "email", "default": True, "settings": {}},
    )
    await night.store.put_document(default, if_version=None)
    await night.monitors.create({"name": "import", **fields})
    night.now = OPENED + hour * HOUR
    await night.report("import", ReportStatus.FAILED)
    due = await night.store.claim_messages(
        str(uuid4()), now=night.now, until=night.now + HOUR, limit=9
    )
    assert sorted(one.channel for one in due) == notified


async def test_a_board_with_multibyte_titles_stays_editable(slack, slack_transport):
    night = await Night(slack, slack_transport).begin()
    for number in range(70):
        title = f"請求データの夜間バッチ集計処理 {number}"
        await night.monitors.create({"name": f"batch-{number}", "title": title})
    assert [await night.at(hour) for hour in (0, 1.1, 6.01)] == [1, 1, 1]
    board = slack.ops.posts[0]
    assert board.text.endswith(f"and {72 - board.text.count('•')} more")
    assert len(slack.ops.thread(board)) == 1


@pytest.mark.parametrize("down", [False, True])
async def test_a_window_with_nothing_due_is_red_only_if_something_is_down(
    slack, slack_transport, down
):
    night = await Night(slack, slack_transport).begin()
    await night.service.put("night", {"channel": "ops", "window": "00:00-01:00"})
    if down:
        await night.report("first", ReportStatus.FAILED)
    await night.at(0)
    await night.at(1.01)
    assert [post.seen.splitlines()[0] for post in slack.ops.posts] == (
        ["🔴 night: 1 in trouble, nothing was due"] * 2 if down else ["⚪ night: nothing was due"]
    )


@pytest.mark.parametrize("started", [False, True])
async def test_a_run_due_as_the_window_closes_is_not_expected(slack, slack_transport, started):
    night = await Night(slack, slack_transport).begin()
    await night.monitors.create({"name": "morning", "schedule": {"cron": "0 6 * * *"}})
    await night.at(0)
    assert "0 of 2 completed" in slack.ops.posts[0].seen
    await night.at(1.5)
    for name in ("first", "second"):
        await night.report(name, ReportStatus.SUCCEEDED)
    if started:
        night.now = OPENED + 6 * HOUR
        await night.report("morning", ReportStatus.STARTED)
    await night.at(6.01)
    (summary,) = slack.ops.thread(slack.ops.posts[0])
    assert summary.seen == "✅ night: all clear, 2 of 2 completed"


async def test_credentials_in_an_error_are_masked(slack, slack_transport):
    night = await Night(slack, slack_transport).begin()
    await night.report("first", ReportStatus.FAILED, error="postgres://app:hunter2@db")
    await night.at(0)
    assert "postgres://app:***@db" in slack.ops.posts[0].seen
