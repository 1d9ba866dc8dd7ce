"""Entry points for calling the API. They import httpx on first use, to keep ``--help`` fast."""

from typing import TYPE_CHECKING, Any
from urllib.parse import quote

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


def connect(server: str, **options: Any) -> Client:
    """Create a client for a server, to use in a ``with`` block."""
    from tocsin.cli.remote.client import Client

    return Client(server, **options)


def call_api(server: str, method: str, path: str, **options: Any) -> Any:
    """Send one request to a path under ``/api/v1``, and return the JSON response."""
    with connect(server) as client:
        return client.call(method, path, **options)


def resource_path(collection: str, ref: str, *subpath: str) -> str:
    """Build an API path such as ``/jobs/NAME/pause``; ``ref`` is the resource's name or id."""
    return "/".join(["", collection, quote(ref, safe=""), *subpath])
