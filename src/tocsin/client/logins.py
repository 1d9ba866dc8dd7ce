"""Reading of the API keys that ``tocsin login`` saves in a user-private file.

The file is ``$XDG_CONFIG_HOME/tocsin/logins.json``, by default under ``~/.config`` (on Windows,
``%APPDATA%``). It maps server URLs to keys. Local host names such as ``localhost`` and
``127.0.0.1`` count as the same server.
"""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from urllib.parse import urlsplit

_THIS_MACHINE = frozenset({"localhost", "127.0.0.1", "::1", "0.0.0.0", "::"})  # noqa: S104  # compared
_PORTS = {"http": 80, "https": 443}


def logins_file() -> Path:
    """Return the path of the saved keys; raises ``OSError`` without a home directory."""
    try:
        if sys.platform == "win32":
            base = Path(os.environ.get("APPDATA") or Path.home() / "AppData" / "Roaming")
        else:
            base = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    except RuntimeError as error:
        raise OSError("this user has no home directory") from error
    return base / "tocsin" / "logins.json"


def saved_key(server: str) -> str | None:
    """Return a server's saved key; ``None`` if missing or unreadable."""
    return read_logins().get(address_of(server))


def local_bootstrap_key(server: str) -> str | None:
    """Return the first key of a server on this machine, which clients in its container share."""
    if not is_this_machine(server):
        return None
    if not (path := os.environ.get("TOCSIN_BOOTSTRAP_KEY_FILE")):
        return os.environ.get("TOCSIN_BOOTSTRAP_KEY")
    try:
        return Path(path).read_text("utf-8-sig").strip()
    except (OSError, ValueError):
        return None


def is_this_machine(server: str) -> bool:
    """Return whether a server URL names the local machine."""
    return _split_server_url(server)[1] == "127.0.0.1"


def address_of(server: str) -> str:
    """Normalize a server URL."""
    scheme, host, rest = _split_server_url(server)
    return f"{scheme}://{host}{rest}"


def _split_server_url(server: str) -> tuple[str, str, str]:
    """Split a URL into normalized scheme, host, and port with path."""
    address = server.strip().rstrip("/").lower()
    try:
        url = urlsplit(address if "://" in address else f"http://{address}")
        host, port = url.hostname or "", url.port
    except ValueError:
        return "", address, ""
    if host in _THIS_MACHINE:
        host = "127.0.0.1"
    elif ":" in host:
        host = f"[{host}]"
    port_text = "" if port in {None, _PORTS.get(url.scheme)} else f":{port}"
    return url.scheme, host, f"{port_text}{url.path}"


def read_logins() -> dict[str, str]:
    """Return the saved keys by address; empty if the file is unreadable."""
    try:
        found = json.loads(logins_file().read_text("utf-8"))
    except (OSError, ValueError):
        return {}
    if not isinstance(found, dict):
        return {}
    # If an address has several spellings, the normalized one wins.
    names = sorted(found, key=lambda name: name == address_of(name))
    return {address_of(name): found[name] for name in names if isinstance(found[name], str)}
