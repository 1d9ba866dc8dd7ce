"""Lookup of the API key to use for a server, and advice for when the server rejects it."""

import os
from collections.abc import Sequence
from dataclasses import dataclass

from tocsin.cli.common.identity import KEY_VARIABLE, get_identity_option
from tocsin.client.logins import is_this_machine, logins_file, saved_key

BOOTSTRAP_KEY_VARIABLE = "TOCSIN_BOOTSTRAP_KEY"


@dataclass(frozen=True, kw_only=True, slots=True)
class KeyCandidate:
    """An API key, where it was found, and a hint that tells the user how to unset it."""

    secret: str
    source: str
    unset_hint: str


def find_explicit_keys() -> list[KeyCandidate]:
    """Return the API keys from ``--key`` and ``TOCSIN_KEY``, in order of precedence."""
    found = []
    if key := get_identity_option("key"):
        found.append(KeyCandidate(secret=key, source="--key", unset_hint="leave --key out"))
    if key := os.environ.get(KEY_VARIABLE):
        found.append(
            KeyCandidate(secret=key, source=KEY_VARIABLE, unset_hint=f"unset {KEY_VARIABLE}")
        )
    return found


def find_key_candidates(server: str) -> list[KeyCandidate]:
    """Return all keys for a server, in order of precedence."""
    found = find_explicit_keys()
    if key := saved_key(server):
        source = f"{logins_file()}, where it is saved for {server}"
        found.append(KeyCandidate(secret=key, source=source, unset_hint="run 'tocsin logout'"))
    # In a container, the server's bootstrap key is also available to commands.
    if (key := os.environ.get(BOOTSTRAP_KEY_VARIABLE)) and is_this_machine(server):
        source, unset_hint = BOOTSTRAP_KEY_VARIABLE, f"unset {BOOTSTRAP_KEY_VARIABLE}"
        found.append(KeyCandidate(secret=key, source=source, unset_hint=unset_hint))
    return found


def auth_hint(server: str, keys: Sequence[KeyCandidate], status: int) -> str | None:
    """Return advice for a 401 or 403 response, given the available keys."""
    if status not in {401, 403}:
        return None
    if not keys:
        return (
            f"Neither --key nor {KEY_VARIABLE} gives a key, and none is saved for {server}. "
            f"{_login_hint(server)}"
        )
    used = keys[0]
    other = next((key for key in keys if key.secret != used.secret), None)
    if other is not None:
        return (
            f"The key came from {used.source}. There is another one in {other.source}; "
            f"to use that, {used.unset_hint}."
        )
    if status == 403:
        return None
    login = _login_hint(server)
    return f"The key came from {used.source}; give another, or {used.unset_hint}. {login}"


def _login_hint(server: str) -> str:
    saving = "'tocsin login' saves a key for this server"
    if is_this_machine(server):
        saving += "; 'tocsin keys recover' makes one with nothing but the database"
    return f"{saving}."
