"""The first admin key: created at the first start on an empty database, and printed once.

It goes to standard error, as in Jupyter, and never to the log: logs are kept for years and read by
many. JSON on standard error implies a log collector, so no random key is created then; use
``TOCSIN_BOOTSTRAP_KEY`` or ``tocsin keys recover`` instead.
"""

import sys
from typing import Any

import structlog

from tocsin.api.access.schemas import key_json
from tocsin.domain.access.keys import secret_hash
from tocsin.domain.instant import Millis
from tocsin.node.logins import save_key
from tocsin.services.access.keys import KeyService
from tocsin.store.port import AccessStore

log = structlog.stdlib.get_logger("tocsin")

STRONG_KEY_LENGTH = 32
"""A shorter bootstrap key causes a warning."""

_REMINDER = """
    Sign in at {url}/ with your account or a key.
    The saved key     tocsin login --show
    A new admin key   tocsin keys recover --database URL

"""


async def ensure_first_key(
    store: AccessStore,
    keys: KeyService,
    *,
    bootstrap_key: str | None,
    url: str,
    public_url: str,
    announce: bool,
    remind: bool,
) -> None:
    """Create the first admin key if no key ever existed; raises ``StoreError`` on failure.

    Its secret is ``bootstrap_key`` if that is set. Otherwise, with ``announce``, a random key is
    created, printed and saved for the CLI; without it, only a warning is logged. With
    ``remind``, a start that creates no key prints how to sign in. Links lead to ``public_url`` if
    that is set, and the key is saved for ``url``, at which this machine reaches the node.
    """
    if bootstrap_key is None and not announce:
        if not await store.list_keys():
            log.warning(
                "first_key.none",
                remedy="set TOCSIN_BOOTSTRAP_KEY, or run: tocsin keys recover --database URL",
            )
        return
    created = await keys.create_first_admin(bootstrap_key)
    if created is None:
        if announce and remind:
            sys.stderr.write(_REMINDER.format(url=public_url or url))
        if bootstrap_key is not None and await store.find_key(secret_hash(bootstrap_key)) is None:
            log.warning(
                "first_key.ignored",
                reason="the database has keys already, and this is none of them",
                remedy="use one of those, or run: tocsin keys recover --database URL",
            )
        return
    log.info("first_key.made", name=created.key.name, prefix=created.key.prefix)
    if bootstrap_key is None:
        _print_key(created.secret, url, public_url or url)
    elif len(bootstrap_key) < STRONG_KEY_LENGTH:
        log.warning(
            "first_key.short",
            characters=len(bootstrap_key),
            remedy=f"take {STRONG_KEY_LENGTH} or more",
        )


async def create_key_directly(
    keys: KeyService, request: Any, name: str, now: Millis
) -> dict[str, Any]:
    """Create an API key, or an admin key if ``request`` is ``None``, and return its JSON."""
    created = await (keys.create_recovery_key(name) if request is None else keys.create(request))
    return {**key_json(created.key, now), "key": created.secret}


def _print_key(secret: str, url: str, link_base: str) -> None:
    lines = [
        "",
        "    This is the admin's key. It is shown this once:",
        "",
        f"        {secret}",
        "",
        f"    In a browser    {link_base}/sign-in#key={secret}",
        f"    In a shell      export TOCSIN_KEY={secret}",
        f"    For `tocsin`    {_try_save_key(secret, url)}",
    ]
    sys.stderr.write("\n".join([*lines, "", ""]))
    sys.stderr.flush()


def _try_save_key(secret: str, url: str) -> str:
    """Try to save the API key for the CLI, and return a message that tells the user the outcome."""
    try:
        return f"saved in {save_key(url, secret)}"
    except OSError as error:
        return f"not saved ({error}); `tocsin login` does it"
