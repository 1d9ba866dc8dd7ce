"""Lookup of the default server and key, as in the CLI."""

import os
from contextlib import suppress
from urllib.parse import urlsplit

from .logins import local_bootstrap_key, saved_key

DEFAULT_SERVER = "http://127.0.0.1:8080"


def find_server(given: str | None) -> str:
    """Return the normalized server URL: ``given``, else ``TOCSIN_SERVER``, else the default.

    Raises ``ValueError`` if the URL is malformed.
    """
    text = (given or os.environ.get("TOCSIN_SERVER") or DEFAULT_SERVER).strip()
    address = (text if "://" in text else f"http://{text}").rstrip("/").removesuffix("/api/v1")
    with suppress(ValueError):
        parts = urlsplit(address)
        well_formed = address.isprintable() and " " not in parts.netloc and parts.port != 0
        if parts.scheme in {"http", "https"} and parts.hostname and well_formed:
            return address
    raise ValueError(f"{text!r} is not a URL such as https://tocsin.example.com")


def find_key(server: str) -> str | None:
    """Return the key for a server, or ``None``."""
    return os.environ.get("TOCSIN_KEY") or saved_key(server) or local_bootstrap_key(server)
