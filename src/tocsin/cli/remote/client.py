"""The CLI's API client: the ``tocsin.client`` transport with CLI errors and exit codes."""

import json
import os
import re
import ssl
from functools import partial
from typing import Any, Self
from urllib.parse import unquote

import httpx
from typer._click.globals import get_current_context

from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.common.identity import get_identity_option
from tocsin.cli.display.output import print_note
from tocsin.cli.remote.errors import ApiError, errors_with_option_names
from tocsin.cli.remote.key_lookup import KeyCandidate, auth_hint, find_key_candidates
from tocsin.cli.remote.short_ids import expand_id, find_short_id, is_short_id
from tocsin.cli.remote.similar_names import suggest_similar_names
from tocsin.client._sync.transport import API, Transport
from tocsin.client.found import find_server
from tocsin.client.tls import default_context
from tocsin.domain.calls.private_addresses import is_loopback_host

CONNECT_TIMEOUT = 5.0

_PROXY_REMEDIES = {
    413: "Raise its limit for request bodies; in nginx, client_max_body_size.",
    504: "If Tocsin is running, raise the proxy's timeout; in nginx, proxy_read_timeout.",
}


class Client(Transport):
    """The CLI's connection to one server, used as a context manager.

    Without ``key``, it uses the key from the options, the environment or a saved login. Methods
    raise ``CommandFailed`` if the server is unreachable, and ``ApiError`` for an error response.
    """

    max_attempts = 6
    retry_unavailable = False  # A user, or shell completion, is waiting.
    _has_waited = False

    def __init__(
        self, server: str, *, timeout: float = 60.0, key: KeyCandidate | None = None
    ) -> None:
        try:
            httpx.URL(server := find_server(server or " "))  # Empty does not mean the default.
        except ValueError, httpx.InvalidURL:
            message = f"{server!r} is not the URL of a server, such as http://127.0.0.1:8080"
            raise usage_error(message) from None
        self.keys = find_key_candidates(server) if key is None else [key]
        self._expanded: dict[tuple[str, str], str | None] = {}
        secret = self.keys[0].secret if self.keys else None
        try:
            super().__init__(
                server, key=secret, namespace=get_identity_option("namespace"), timeout=timeout
            )
        except ValueError as error:
            raise usage_error(str(error)) from None

    def _new_http_client(self, timeout: float) -> httpx.Client:
        return httpx.Client(
            base_url=self.server,
            headers=self._headers,
            timeout=httpx.Timeout(timeout, connect=min(timeout, CONNECT_TIMEOUT)),
            # Never use a proxy for a local server.
            trust_env=not is_loopback_host(httpx.URL(self.server).host),
            verify=_tls_context(self.server),
        )

    def _encode(self, body: Any) -> bytes:
        # The server reports NaN and invalid Unicode.
        return body if isinstance(body, bytes) else json.dumps(body).encode()

    def name_request(self, method: str, path: str) -> str:  # noqa: ARG002
        """Name the running command, and the resource in the path, since it may act on several."""
        context = get_current_context(silent=True)
        command = context.command_path if context else "tocsin"
        return " ".join(
            [command, *(unquote(ref.partition(":")[0]) for ref in path.split("/")[2:3])]
        )

    def show_warning(self, message: str, *, once: bool = True) -> None:  # noqa: ARG002
        """Print the server's warning about a request."""
        print_note(f"warning: {message}")

    def note_rate_limit(self, delay: float) -> None:  # noqa: ARG002
        """Say once that the command waits."""
        if not self._has_waited:
            print_note("waiting, because this key has reached the server's rate limit")
        self._has_waited = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def exchange(self, method: str, path: str, **options: Any) -> httpx.Response:
        """Send a request. If nothing has the name or id in it, read that as a shortened id."""
        try:
            return super().exchange(method, path, **options)
        except ApiError as error:
            if error.status != 404:
                raise
            params = options.get("params") or {}
            job = params.get("job") or ""
            if (short := find_short_id(path)) and (whole := self.expand_id(*short)):
                path = path.replace("/".join(short), f"{short[0]}/{whole}", 1)
            elif is_short_id(job) and (whole := self.expand_id("jobs", job)):
                options["params"] = {**params, "job": whole}
            else:
                raise
        return self.exchange(method, path, **options)

    def expand_id(self, collection: str, short: str) -> str | None:
        """Return the id that begins with ``short``, if there is one."""
        if (collection, short) not in self._expanded:
            self._expanded[collection, short] = expand_id(self.pages, collection, short)
        return self._expanded[collection, short]

    def get(self, path: str, **params: Any) -> Any:
        """GET a path under ``/api/v1``, omitting empty query parameters.

        Validation errors refer to each parameter by its command-line option name.
        """
        with errors_with_option_names({name: f"--{name.replace('_', '-')}" for name in params}):
            return super().get(path, **{name: v for name, v in params.items() if v != ""})

    def get_optional(self, path: str, **params: Any) -> dict[str, Any] | None:
        """GET a resource under ``/api/v1``; return ``None`` if the server responds with 404."""
        try:
            resource: dict[str, Any] = self.get(path, **params)
        except ApiError as error:
            if error.status != 404:
                raise
            return None
        return resource

    def note_other_namespaces(self) -> None:
        """Print a note if an all-clear could mislead, because it leaves out other namespaces."""
        listed = self.get_optional("/namespaces") or {"items": []}
        names = [item["name"] for item in listed["items"]]
        chosen = self._headers.get("Tocsin-Namespace")
        if chosen and names and chosen not in names:
            print_note(f"there is no namespace {chosen}; `tocsin namespaces` lists them")
        elif not chosen and len(names) > 1:
            print_note(f"this is one of {len(names):,} namespaces; `tocsin namespaces` shows all")

    def get_health(self, path: str) -> httpx.Response:
        """GET a health endpoint such as ``/readyz``, and return even an error response."""
        try:
            return self._http.get(path)
        except httpx.RequestError as error:
            raise self.network_error(error) from error

    def network_error(self, error: Exception) -> CommandFailed:
        """Build the ``CommandFailed`` error for a request that got no response."""
        reason = str(error) or type(error).__name__
        hint = "Is `tocsin serve` running there? --server or TOCSIN_SERVER says where to look."
        if "CERTIFICATE_VERIFY_FAILED" in reason:
            hint = (
                "The certificate must be valid for this host name. If a private authority "
                "signed it, set SSL_CERT_FILE to that authority's certificate."
            )
        elif "refused" in reason.lower():
            reason = "connection refused"
        elif isinstance(error, httpx.ConnectTimeout):
            reason = "no response within 5s"
        elif isinstance(error, httpx.ReadTimeout):
            reason = "it took the call but did not respond in time"
        elif isinstance(error, httpx.RemoteProtocolError):
            reason = "it closed the connection without a response"
        return CommandFailed(
            f"cannot reach the server at {self.server}: {reason}",
            exit_code=ExitCode.UNREACHABLE,
            hint=hint,
        )

    def response_error(self, response: httpx.Response) -> CommandFailed:
        """Convert an error response, or a non-Tocsin response, to a ``CommandFailed`` error."""
        status, kind = response.status_code, response.headers.get("content-type", "no content type")
        try:
            problem = response.json()
        except ValueError:
            if remedy := _PROXY_REMEDIES.get(status):
                return CommandFailed(
                    f"a proxy at {self.server} returned {status} {response.reason_phrase}",
                    exit_code=ExitCode.UNREACHABLE,
                    hint=remedy,
                )
            return CommandFailed(
                f"{self.server} does not look like a Tocsin server: it returned "
                f"{status} {response.reason_phrase} ({kind})",
                exit_code=ExitCode.UNREACHABLE,
            )
        url = response.request.url
        return self.problem_error(str(url), status, problem if isinstance(problem, dict) else {})

    def problem_error(self, url: str, status: int, problem: dict[str, Any]) -> ApiError:
        """Build the error for the server's refusal of a URL or path, with a hint at the remedy."""
        suggest = None
        if status == 404 and (named := _requested_resource(httpx.URL(url))):
            suggest = partial(suggest_similar_names, partial(Client, self.server), *named)
        hint = auth_hint(self.server, self.keys, status)
        return ApiError(status, problem, hint=hint, compute_hint=suggest)


def _requested_resource(url: httpx.URL) -> tuple[str, str] | None:
    """Return the job or monitor that a URL refers to, such as ``("/jobs", "backup")``."""
    path = url.raw_path.decode().rpartition(API)[2]
    if found := re.match(r"(/jobs|/monitors)/([^/?]+)", path):
        return found[1], unquote(found[2])
    job = url.params.get("job")
    return ("/jobs", job) if job else None


def _tls_context(server: str) -> ssl.SSLContext:
    """Build a TLS client context; raise ``CommandFailed`` if ``SSL_CERT_FILE`` is unreadable."""
    try:
        return default_context(server)
    except OSError as error:
        file = os.environ.get("SSL_CERT_FILE")
        raise usage_error(
            f"cannot read the authorities in SSL_CERT_FILE ({file}): {error}"
        ) from error
