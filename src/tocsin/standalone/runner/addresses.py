"""The addresses of the nodes, and single requests to them from ``setup`` and ``--check``."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from typing import Any
from urllib.parse import urlsplit

from tocsin.client.logins import is_this_machine
from tocsin.standalone.connection import Connection, describe_error, normalize_address
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.server import Unavailable
from tocsin.standalone.sockets import TIMEOUT, tls_context


def find_servers(
    given: Sequence[str] | None, listed: Sequence[str], *, allow_http: bool
) -> list[str]:
    """Return the addresses from the options, the environment or the file, in that order."""
    override = ",".join(given or ()) or os.environ.get("TOCSIN_SERVER")
    addresses = list(
        filter(None, map(normalize_address, override.split(",") if override else listed))
    )
    if not addresses:
        raise ConfigError(
            "no server: pass --server URL, set TOCSIN_SERVER, or list servers in the file"
        )
    for address in addresses:
        try:
            url = urlsplit(address)
            valid = url.scheme in {"http", "https"} and url.hostname and url.port != 0
        except ValueError:
            valid = False
        if not valid:
            raise ConfigError(f"{address} is not a URL such as https://tocsin.example.com")
        if address.lower().startswith("https:"):
            _load_ca_certificates()
        elif not (allow_http or is_this_machine(address)):
            raise ConfigError(
                f"{address} has no TLS, so others on the network could read the key and start "
                "commands; use https://, or pass --allow-http"
            )
    return addresses


def _load_ca_certificates() -> None:
    try:
        tls_context()
    except OSError as error:
        raise ConfigError(f"cannot load SSL_CERT_FILE or SSL_CERT_DIR: {error}") from error


def call_any_node(
    addresses: Sequence[str],
    action: str,
    credential: str,
    body: Mapping[str, Any],
    timeout: float = TIMEOUT,
) -> tuple[int, dict[str, Any]]:
    """Return the status and body from the first node that responds; raise ``Unavailable``."""
    headers = {"Authorization": f"Bearer {credential}", "Content-Type": "application/json"}
    reasons = []
    for address in addresses:
        try:
            with closing(Connection(address)) as connection:
                path, content = f"/api/v1/runner/{action}", json.dumps(body).encode()
                status, response = connection.post(path, headers, content, timeout=timeout)
        except (OSError, ValueError) as error:
            reasons.append(f"cannot reach {address}: {describe_error(error)}")
            continue
        document = None
        with suppress(ValueError):
            document = json.loads(response)
        if not isinstance(document, dict) or status in {404, 405}:
            reasons.append(f"{address} is no Tocsin server, or an older one: it returned {status}")
        elif status >= 500:
            reasons.append(f"{address} returned {status}: {document.get('detail')}")
        else:
            return status, document
    raise Unavailable("; ".join(reasons))
