"""Following server-sent events."""

from itertools import islice
from types import SimpleNamespace
from typing import Any

import pytest

from tests.support.delivery.refused import REFUSED
from tests.unit.cli.fake_api import Asked, FakeApi, api_fixture, problem, stream
from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.remote.client import Client
from tocsin.client._sync import transport
from tocsin.client.sse import EventParser

api = api_fixture


def parsed(text):
    events = map(EventParser().read, text.split("\n"))
    return [(one.type, one.data, one.id) for one in events if one]


def test_events_are_parsed_according_to_the_standard() -> None:
    assert parsed(": hello\n\nretry: 2000\n\n") == []
    assert parsed("data: 1\n\ndata: [2,\ndata:3]\n\n") == [
        ("message", 1, ""),
        ("message", [2, 3], ""),
    ]
    assert parsed('id: x-1\nevent: job.created\ndata: {"a": 1}\n\ndata: 2\n\n') == [
        ("job.created", {"a": 1}, "x-1"),
        ("message", 2, "x-1"),  # the id stays until there is a new one
    ]
    assert parsed("data: 1") == []
    assert parsed("event: nothing\n\ndata: not json\n\ndata: 1\n\n") == [("message", 1, "")]


def following(api, waits, told, **params):
    def take(count):
        with Client(api.url) as client, pytest.MonkeyPatch.context() as patch:
            patch.setattr(transport, "time", SimpleNamespace(sleep=waits.append))
            patch.setattr(transport, "random", SimpleNamespace(uniform=max))
            events = client.events(on_connect=told.append, on_disconnect=told.append, **params)
            return list(islice(events, count))

    return take


def test_a_broken_stream_resumes_from_the_last_event(api: FakeApi) -> None:
    waits: list[float] = []
    told: list[Any] = []
    api.on(
        "GET",
        "/events",
        stream("id: x-1\ndata: 1\n\n", "id: x-2\ndata: 2\n\n"),
        stream("id: x-3\ndata: 3\n\n"),
    )
    events = following(api, waits, told, job="a")(3)
    assert [event.data for event in events] == [1, 2, 3]
    assert [one.headers.get("last-event-id") for one in api.asked] == [None, "x-2"]
    assert [one.query for one in api.asked] == [{"job": ["a"]}] * 2
    assert told == [True, "the server ended it", False]


def test_the_reconnect_delay_grows_with_each_failure(api: FakeApi) -> None:
    waits: list[float] = []
    told: list[Any] = []
    busy = problem(503, "Starting")
    tries = [stream("data: 1\n\n"), *[busy] * 6, stream("data: 2\n\n"), stream("data: 3\n\n")]
    api.on("GET", "/events", *tries)
    following(api, waits, told)(3)
    assert waits == [0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 8.0, 0.25]


def test_an_error_on_the_first_connection_is_reported(api: FakeApi) -> None:
    api.on("GET", "/events", problem(404, "Not found", detail="there is no job 'x'"))
    with pytest.raises(CommandFailed, match="there is no job 'x'") as caught:
        following(api, [], [])(1)
    assert caught.value.exit_code is ExitCode.NOT_FOUND
    api.url = f"http://127.0.0.1:{REFUSED}"
    with pytest.raises(CommandFailed) as caught:
        following(api, [], [])(1)
    assert caught.value.exit_code is ExitCode.UNREACHABLE


def test_a_rejected_reconnect_ends_the_stream(api: FakeApi) -> None:
    def gone(_: Asked) -> Any:
        return problem(404, "Not found")

    api.on("GET", "/events", stream("data: 1\n\n"), gone)
    with pytest.raises(CommandFailed, match="Not found"):
        following(api, [], [])(2)
