"""Runs the command line against a simulated installation."""

import io
import os
from contextlib import redirect_stderr, redirect_stdout
from json import loads
from unittest.mock import patch

import httpx

from tocsin.cli.main import run
from tocsin.cli.remote.client import Client


class _Unknown(BaseException):
    """The command has sent a request whose response is still to be fetched."""


class _Screen(io.StringIO):
    def __init__(self, is_terminal):
        super().__init__()
        self.isatty = lambda: is_terminal


async def run_command(site, *words, terminal=True, key="", code=0):
    """Return what a command shows at 80 columns.

    The command cannot wait for the simulation. It is therefore run again after each new request,
    with all responses so far, and each request reaches the server once.
    """
    responses = {}

    def respond(request):
        asked = request.method, request.url.raw_path.decode(), request.content
        if asked not in responses:
            raise _Unknown(asked)
        status, body, warning = responses[asked]
        return httpx.Response(
            status, json=body, headers={"Tocsin-Warning": warning} if warning else {}
        )

    def connect(client, _timeout):
        return httpx.Client(base_url=client.server, transport=httpx.MockTransport(respond))

    environment = {"COLUMNS": "80", "TERM": "dumb", "TOCSIN_SERVER": "http://localhost"}
    while True:
        screen = _Screen(terminal)
        try:
            with (
                patch.dict(os.environ, environment | {"TOCSIN_KEY": "unused"}),
                patch.object(Client, "_new_http_client", connect),
                patch("tocsin.cli.common.times.time") as clock,
                redirect_stdout(screen),
                redirect_stderr(screen),
            ):
                clock.time_ns.return_value = site.deployment.clock.now() * 1_000_000
                assert run(words) == code, screen.getvalue()
        except _Unknown as unknown:
            method, url, content = asked = unknown.args[0]
            body = loads(content) if content else None
            found = await site.deployment.request(method, url, body, key=key)
            responses[asked] = (*found, site.deployment.warning)
        else:
            return screen.getvalue()
