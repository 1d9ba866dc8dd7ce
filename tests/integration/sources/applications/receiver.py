"""`watch` with a client that keeps its requests."""

import json
import threading

import httpx

from tocsin.client import Client, watch


class Receiver:
    """If it is not enabled, it neither watches nor waits, so the same program runs without it."""

    def __init__(self, *, enabled=True):
        self.inventories, self.reports = [], []
        self._is_enabled, self._arrived = enabled, threading.Condition()

    def watch(self, scheduler):
        if self._is_enabled:
            http = httpx.Client(transport=httpx.MockTransport(self._respond))
            watch(scheduler, "shop", client=Client("http://tocsin.test", http=http), interval=1)

    def wait_for(self, condition):
        with self._arrived:
            is_met = not self._is_enabled or self._arrived.wait_for(condition, 60)
            assert is_met, (self.inventories, self.reports)

    def wait_for_inventories(self, count):
        self.wait_for(lambda: len(self.inventories) >= count)

    def _respond(self, request):
        body = json.loads(request.content)
        with self._arrived:
            if request.method == "POST":
                self.reports.append((request.url.path.split("/")[-2], body["status"]))
            elif "entries" in body or "digest" not in body:
                self.inventories.append(body)
            self._arrived.notify_all()
        return httpx.Response(200, json={"entries_needed": True, "warnings": []})
