"""Tocsin's real clients in virtual time. Their threads, clocks and sockets are replaced.

The clients block, so each of their threads is a real one. Only one thread runs at a time: it hands
whatever it waits for to the event loop, which keeps a month reproducible.
"""

import asyncio
import io
import json
import shlex
import sys
import threading
import time
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout, suppress
from datetime import datetime
from functools import partial
from importlib import import_module
from queue import SimpleQueue
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from unittest.mock import patch

import httpx

from tocsin.cli.main import run as run_cli
from tocsin.client.backlog import backlog
from tocsin.client.sources.live_runs import live_runs
from tocsin.standalone.exec import background, reports, wrapper
from tocsin.standalone.exec.options import parse_args
from tocsin.standalone.exec.send import ReportClient

SERVER, KEY = "http://localhost:8080", "key"

_CLIENT_PACKAGES = ("tocsin.client.", "tocsin.standalone.exec.", "apscheduler.")

_current = threading.local()
"""The ``host`` of a client's thread, the ``tasks`` of its process, and its queues."""


class _Killed(BaseException):
    """Ends a thread whose process has ended."""


async def run_thread(work, host, **variables):
    """Run a blocking function on a host, and return its result."""
    requests, responses = SimpleQueue(), SimpleQueue()

    def main():
        vars(_current).update(variables, host=host, requests=requests, responses=responses)
        try:
            requests.put(("return", work()))
        except BaseException as error:
            requests.put(("raise", error))

    threading.Thread(target=main, daemon=True).start()
    while (request := requests.get())[0] == "await":
        try:
            responses.put((await request[1](), None))
        except Exception as error:
            responses.put((None, error))
        except BaseException:
            responses.put((None, _Killed()))
            while requests.get()[0] == "await":
                responses.put((None, _Killed()))
            raise
    if request[0] == "raise":
        raise request[1]
    return request[1]


def _block(function, *args, **options):
    """From a client's thread, await a coroutine function."""
    _current.requests.put(("await", partial(function, *args, **options)))
    result, error = _current.responses.get()
    if error:
        raise error
    return result


class _Event(asyncio.Event):
    def wait(self, timeout=None):
        return self.is_set() or _block(self._wait, timeout)

    async def _wait(self, timeout):
        with suppress(TimeoutError):
            await asyncio.wait_for(super().wait(), timeout)
        return self.is_set()

    # It also stands for the pipe that wakes the sender of `tocsin exec`, and for its poll object.
    def register(self, pipe, _mask):
        self.poll = lambda timeout: pipe.wait(timeout and timeout / 1_000)


class _Child:
    """The command under ``tocsin exec``: its arguments are its duration, status and output."""

    terminating = False

    def __init__(self, world, command, capture):
        self._world, self._woken = world, _Event()
        self.duration, self.status = float(command[0]), int(command[1])
        self.output, self.wake, self.detach = command[2].encode, self._woken.set, lambda: 0

    def sees_stdout(self):
        return True

    def reported_streams(self):
        return 1, 2

    def read_log(self):
        return ()

    def start(self):
        self.started_at = round(self._world.time * 1_000)
        self.ended_at = self.started_at + round(self.duration * 1_000)

    def wait(self, timeout):
        left = self.ended_at / 1_000 - self._world.time
        _block(self._world.sleep, min(left, timeout))
        return left <= timeout

    def relay_output_until(self, _is_done, timeout):
        self._woken.wait(timeout)


def _replace(module, **replacements):
    return SimpleNamespace(**vars(module) | replacements)


class Clients:
    def __init__(self, world):
        self._world = world

    async def tocsin(self, arguments):
        """Run a command of ``tocsin``, as a person would; return what it prints."""
        words = ["--key", KEY, *shlex.split(arguments), "--server", SERVER]
        with redirect_stdout(io.StringIO()) as output, redirect_stderr(io.StringIO()) as errors:
            status = await run_thread(partial(run_cli, words), "desk")
        assert status == 0, f"tocsin {arguments}: {errors.getvalue()}"
        return output.getvalue()

    async def exec(self, options, host, seconds, status=0, output=""):
        """Run a command under ``tocsin exec``."""
        words = [*shlex.split(options), "--server", SERVER, "--key", KEY]
        parsed = parse_args([*words, "--", str(seconds), str(status), output])
        tasks = []
        await run_thread(partial(wrapper.run, parsed), host, tasks=tasks)
        for task in tasks:
            task.cancel()

    def _start_sender(self, options):
        def send():
            server = ReportClient(options)
            background.send_until_delivered(server, server.open_spool())

        self._world.spawn(run_thread(send, _current.host))

    def _start_exec_thread(self, work, _args):
        _current.tasks.append(self._world.spawn(run_thread(work, _current.host)))

    def _create_library_thread(self, target, **_):
        def start():
            task = self._world.spawn(run_thread(target, _current.host))
            thread.is_alive = lambda: not task.done()

        thread = SimpleNamespace(start=start)
        return thread

    def _send(self, method, path, headers, content):
        headers = {name.lower(): value for name, value in headers.items()}
        headers.pop("content-length", None)
        body = json.loads(content) if content else None
        status, response = _block(self._world.request, method, path, body, headers=headers)
        return status, (response if isinstance(response, str) else json.dumps(response)).encode()

    def _send_httpx(self, request):
        path = request.url.raw_path.decode()
        try:
            status, content = self._send(request.method, path, request.headers, request.read())
        except ConnectionError as error:
            raise httpx.ConnectError("connection refused") from error
        return httpx.Response(status, content=content)

    def _list_replaced_imports(self):
        """Return the stand-ins for what the clients' modules import, by the original."""
        world = self._world

        class Type(type):
            def __instancecheck__(cls, instance):
                return isinstance(instance, datetime)

        class VirtualDatetime(datetime, metaclass=Type):
            def __new__(cls, *args, **options):
                return datetime(*args, **options)  # noqa: DTZ001

            @classmethod
            def now(cls, tz=None):
                return datetime.fromtimestamp(world.time, tz)

        clock = _replace(
            time,
            time=lambda: world.time,
            monotonic=world.monotonic,
            time_ns=lambda: round(world.time * 1_000) * 1_000_000,
            sleep=partial(_block, world.sleep),
        )
        threads = _replace(threading, Thread=self._create_library_thread, Event=_Event)
        return {"time": (time, clock), "datetime": (datetime, VirtualDatetime)} | {
            "threading": (threading, threads)
        }

    @contextmanager
    def installed(self):
        import_module("tocsin.client.sources.apscheduler_hooks")
        imports = self._list_replaced_imports()
        connection = SimpleNamespace(post=partial(self._send, "POST"), close=lambda: None)
        pipes = {
            "pipe": lambda: [_Event()] * 2,
            "write": lambda pipe, _: pipe.set(),
            "read": lambda pipe, _: pipe.clear(),
        }
        with ExitStack() as stack:
            state = stack.enter_context(TemporaryDirectory())
            stack.callback(backlog.reset)
            stack.callback(live_runs.reset)
            for name, module in list(sys.modules.items()):
                for attribute, (real, virtual) in imports.items():
                    if name.startswith(_CLIENT_PACKAGES) and vars(module).get(attribute) is real:
                        stack.enter_context(patch.object(module, attribute, virtual))
            for target, value in {
                "child.ChildProcess": partial(_Child, self._world),
                "background.start_background_sender": self._start_sender,
                "reports._thread": SimpleNamespace(start_new_thread=self._start_exec_thread),
                "reports.os": _replace(reports.os, **pipes),
                "reports.select": _replace(reports.select, poll=_Event),
                "send.Connection": lambda _: connection,
                "spool.state_directory": lambda: f"{state}/{_current.host}",
                "wrapper.print_warning": lambda _: None,
            }.items():
                stack.enter_context(patch(f"tocsin.standalone.exec.{target}", value))
            for target, value in {
                "httpx.HTTPTransport.handle_request": self._send_httpx,
                "socket.gethostname": lambda: getattr(_current, "host", "tocsin"),
                "tocsin.client.log.log.disabled": True,
            }.items():
                stack.enter_context(patch(target, value))
            backlog.reset()  # Its event must be a virtual one.
            yield
