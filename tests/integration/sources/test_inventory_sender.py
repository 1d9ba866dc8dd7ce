"""An inventory is sent when the server lacks it, and no error reaches the scheduler."""

import json
import queue
import threading
from functools import partial

import httpx

from tests.support.processes.process import WAIT_TIMEOUT
from tocsin import Client
from tocsin.client.sources.inventory import Inventory, InventorySender

ENTRIES = [{"key": "b"}, {"key": "a"}]


def sender_to(respond):
    http = httpx.Client(transport=httpx.MockTransport(respond))
    client = Client("http://tocsin.test", key="k", http=http)
    return InventorySender(partial(client.request, "PUT"), "shop", "celery")


def test_entries_are_sent_only_when_the_server_asks_for_them():
    bodies, stored = [], set()

    def respond(request):
        bodies.append(body := json.loads(request.content))
        if "entries" in body:
            stored.add(body["digest"])
        needed = body["digest"] not in stored
        return httpx.Response(200, json={"entries_needed": needed, "warnings": []})

    sender = sender_to(respond)
    for entries in (ENTRIES, ENTRIES[::-1], ENTRIES[:1]):
        sender.send(entries)
    assert [len(body.get("entries", ())) for body in bodies] == [0, 2, 0, 0, 1]
    assert len({body["instance"] for body in bodies}) == 1


def test_a_lasting_error_is_logged_once(caplog):
    sender = sender_to(lambda request: httpx.Response(401, json={"detail": "no such key"}))
    sender.send(ENTRIES)
    sender.send(ENTRIES)
    assert caplog.text.count("no such key") == 1


def test_a_refused_inventory_is_logged_with_the_trouble_that_it_would_have_carried(caplog):
    sender = sender_to(lambda request: httpx.Response(422, json={"detail": "unknown field"}))
    for _ in range(2):
        assert not sender.send(ENTRIES, trouble="a report was refused")
    assert (caplog.text.count("unknown field"), caplog.text.count("a report was refused")) == (1, 1)


def test_only_the_error_is_sent_if_the_entries_cannot_be_listed(caplog):
    requests = queue.Queue()
    assert sender_to(requests.put).tick(lambda: 1 / 0) > 0
    body = json.loads(requests.get(timeout=WAIT_TIMEOUT).content)
    assert body.keys().isdisjoint({"entries", "digest"})
    assert "cannot be listed: division by zero" in body["error"]
    assert body["error"] in caplog.text


def test_only_the_applications_own_requests_are_in_its_log(caplog):
    def respond(request):
        return httpx.Response(200, json={"entries_needed": False, "warnings": []})

    with caplog.at_level("INFO"), httpx.Client(transport=httpx.MockTransport(respond)) as own:
        assert sender_to(respond).send(ENTRIES)
        own.get("http://shop.test")
    assert ["shop.test" in message for message in caplog.messages] == [True]


def test_tick_returns_while_the_server_hangs_and_lists_once_per_interval_in_a_thread():
    arrived, released, listings = threading.Event(), threading.Event(), []

    def respond(request):
        arrived.set()
        released.wait(WAIT_TIMEOUT)
        return httpx.Response(200, json={"entries_needed": False, "warnings": []})

    sender = sender_to(respond)
    for _ in range(2):
        sender.tick(lambda: listings.append(threading.current_thread().name) or Inventory(ENTRIES))
        assert arrived.wait(WAIT_TIMEOUT)
    released.set()
    assert listings == ["tocsin-source"]
