"""The four senders of reports behind one interface, and a proxy that refuses some reports."""

import json
import os
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import httpx

from tests.support.delivery.http_server import serving_http
from tests.support.processes.process import KEY, now_ms
from tocsin import Client
from tocsin.cli.watch import reporter
from tocsin.client import backlog
from tocsin.client.sources.runs import Run
from tocsin.client.sources.source import Source
from tocsin.standalone.exec.reports import send_spooled
from tocsin.standalone.exec.spool import Spool
from tocsin.standalone.watch import watcher
from tocsin.standalone.watch.entries import Entry, Report
from tocsin.standalone.watch.settings import Settings

KEYS = ("first", "second")
"""The entries of every source."""


class Proxy:
    """Forwards requests to a node, except the results of the run ``refused``."""

    def __init__(self, node):
        self.node, self.url = node, ""
        self.response, self.refusals_left, self.refusals = None, 0, 0
        self.refused_text, self.bodies = b"", []

    def respond(self, method, path, headers, content):
        body = json.loads(content)
        self.bodies.append(body)
        if self.refused_text and self.refused_text in content:
            return self.response
        if body.get("run") == "refused" and body["status"] != "log" and self.refusals_left:
            self.refusals_left -= 1
            self.refusals += 1
            return self.response
        response = self.node.client.request(method, path, headers=headers, content=content)
        return response.status_code, response.text


@contextmanager
def serving_proxy(node):
    proxy = Proxy(node)

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            content = self.rfile.read(int(self.headers["Content-Length"]))
            headers = {name: value for name, value in self.headers.items() if name != "Host"}
            status, text = proxy.respond(self.command, self.path, headers, content)
            if status:
                self.send_response(status)
                self.send_header("Content-Length", str(len(text.encode())))
                self.send_header("Retry-After", "60")
                self.end_headers()
                self.wfile.write(text.encode())

        def do_PUT(self):
            self.do_POST()

        def log_message(self, *_):
            pass

    with serving_http(Handler) as port:
        proxy.url = f"http://127.0.0.1:{port}"
        yield proxy


class Exec:
    """What ``tocsin exec`` has kept on disk."""

    def __init__(self, url, source, monkeypatch, folder, stack):
        monkeypatch.setenv("XDG_STATE_HOME", str(folder))
        self._url, self._source, self._at = url, source, now_ms()

    def fail(self, key, run, output=None):
        self._at += 1
        report = {"status": "failed", "run": run, "monitor": {}, "message": output}
        Spool(self._url, "").save(f"{self._source}.{key}", self._at, report)

    def step(self):
        send_spooled({"--server": self._url, "--key": KEY})


class Library:
    """An adapter of the Python library, whose reports a thread sends."""

    def __init__(self, url, source, monkeypatch, folder, stack):
        for name in ("FIRST_BACKOFF", "MAX_BACKOFF", "REJECTED_KEY_BACKOFF"):
            monkeypatch.setattr(backlog, name, 0.02, raising=False)
        client = Client(url, key=KEY, http=stack.enter_context(httpx.Client(verify=False)))
        self._source = Source(name=source, client=client, interval=15, fields={})
        self._inventory = self._source.create_sender("test", "")

    def fail(self, key, run, output=""):
        failed = Run(self._source.client, self._source.name, key, run, environment="", part="")
        failed.fail("full", output)

    def step(self):
        entries = [{"key": key} for key in KEYS]
        self._inventory.list_and_send(lambda: self._source.build_inventory(entries, None))


class Kubernetes:
    """The part of the Kubernetes watcher that talks to Tocsin."""

    def __init__(self, url, source, monkeypatch, folder, stack):
        monkeypatch.setenv("TOCSIN_KEY", KEY)
        client = stack.enter_context(reporter.WatcherClient(url))
        self._reporter = reporter.Reporter(client, source, kind="kubernetes", interval=1_000)
        self._reporter.set_entries([{"key": key} for key in KEYS])
        self._clock, self._live = SkippingClock(monkeypatch, reporter), []

    def hang(self, key):
        self._reporter.add_reports([reporter.Report(key, "started", "hung", now_ms())])
        self._live.append((key, "hung"))

    def fail(self, key, run, output=None):
        self._reporter.add_reports([reporter.Report(key, "failed", run, now_ms(), output=output)])

    def step(self):
        self._clock.sleep(1)
        self._reporter.step(self._live)


class Host:
    """The host watcher, with a scripted journal in place of cron and systemd."""

    def __init__(self, url, source, monkeypatch, folder, stack):
        self._settings = Settings(name=source, servers=[url], key=KEY)
        self._journal, self.keys = [], list(KEYS)
        self._clock = SkippingClock(monkeypatch, watcher)
        machine = folder / "machine-id"
        machine.write_text("machine")
        monkeypatch.setattr("tocsin.standalone.watch.identity.Path", lambda _: machine)
        monkeypatch.setattr("tocsin.standalone.watch.settings.STATE", folder / "state.json")
        monkeypatch.setattr(watcher, "STATE", folder / "state.json")
        monkeypatch.setattr(watcher, "read_timers", lambda *_: [])
        monkeypatch.setattr(watcher, "find_log_level", lambda: watcher.RESULTS)
        monkeypatch.setattr(watcher.CronEntries, "read", self._list_lines)
        monkeypatch.setattr(watcher.Watcher, "_read_journal", lambda _: self._read_journal())
        self._stack = stack
        self.restart()

    def restart(self):
        self._watcher = watcher.Watcher(self._settings)
        self._stack.callback(self._watcher._client._connections[0].close)

    def fail(self, key, run, output=None):
        self._journal.append(Report(key, "failed", run, time.time(), message=output))

    def hang(self, key):
        self.step()
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip().replace("-", "")
        message = {"_BOOT_ID": boot, "_PID": str(os.getpid()), "_UID": "0"}
        message["__REALTIME_TIMESTAMP"] = str(now_ms() * 1_000)
        self._watcher._read_message(message | {"MESSAGE": f"(root) CMD ([8] {key})"})

    def step(self):
        self._clock.sleep(watcher.INTERVAL)
        self._watcher._step()

    def _list_lines(self):
        return [Entry(key, "crontab of root", user="root", command=key) for key in self.keys]

    def _read_journal(self):
        while self._journal:
            self._watcher._send([self._journal.pop(0)])


class SkippingClock:
    """A module's ``time``, in which a sleep takes no time."""

    time = staticmethod(time.time)

    def __init__(self, monkeypatch, module):
        self._now, self._sleeps = time.monotonic(), 0
        monkeypatch.setattr(module, "time", self)

    def monotonic(self):
        return self._now

    def sleep(self, seconds):
        self._now += seconds
        self._sleeps += 1
        assert self._sleeps < 200, "the sender is stuck"
