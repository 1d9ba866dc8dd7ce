"""The first admin key: created at the first start on an empty database, and printed once.

It goes to standard error, as in Jupyter, and never to the log: logs are kept for years and read by
many. Docker and systemd keep standard error too, so only a terminal is shown the secret that lasts.
Anything else gets a temporary one. JSON on standard error implies a log collector, so no random key
is created then; use ``TOCSIN_BOOTSTRAP_KEY`` or ``tocsin keys recover`` instead.
"""

import sys
import textwrap
from typing import Any

import structlog

from tocsin.api.access.schemas import key_json
from tocsin.client.logins import saved_key
from tocsin.domain.access.keys import secret_hash
from tocsin.domain.instant import HOUR, Millis
from tocsin.node.logins import read_replaced_keys, save_key_keeping_previous
from tocsin.services.access.keys import TEMPORARY_LIFETIME, KeyService
from tocsin.services.access.random_secrets import new_key_secret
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
    temporary = None
    if bootstrap_key is None and not _prints_to_terminal():
        temporary, _ = new_key_secret()
    created = await keys.create_first_admin(bootstrap_key, temporary_secret=temporary)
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
        _print_key(created.secret, temporary, url, public_url or url)
    elif len(bootstrap_key) < STRONG_KEY_LENGTH:
        log.warning(
            "first_key.short",
            characters=len(bootstrap_key),
            remedy=f"take {STRONG_KEY_LENGTH} or more",
        )


async def reinstate_saved_key(store: AccessStore, url: str) -> None:
    """Give the CLI this database's key again, if the start of another database has replaced it.

    A saved key that this database knows stays, because the user may have chosen it. Raises
    ``StoreError`` if the keys cannot be read.
    """
    if not (replaced := read_replaced_keys()):
        return
    known = {hashed for key in await store.list_keys() for hashed in (key.hash, key.old_hash)}
    own = [secret for secret in replaced if secret_hash(secret) in known]
    saved = saved_key(url)
    if not own or (saved is not None and secret_hash(saved) in known):
        return
    try:
        log.info("saved_key.reinstated", path=str(save_key_keeping_previous(url, own[0])))
    except OSError as error:
        log.warning(
            "saved_key.not_reinstated",
            error=str(error),
            remedy="correct that and start again, or run: tocsin keys recover --database URL",
        )


async def create_key_directly(
    keys: KeyService, request: Any, name: str, now: Millis
) -> dict[str, Any]:
    """Create an API key, or an admin key if ``request`` is ``None``, and return its JSON."""
    created = await (keys.create_recovery_key(name) if request is None else keys.create(request))
    return {**key_json(created.key, now), "key": created.secret}


def _prints_to_terminal() -> bool:
    # An application that embeds a node may have replaced the stream with one that only writes.
    return hasattr(sys.stderr, "isatty") and sys.stderr.isatty()


def _print_key(secret: str, temporary: str | None, url: str, link_base: str) -> None:
    """Save the key for the CLI, and print it, or its ``temporary`` secret if it has one."""
    try:
        is_saved, outcome = True, f"saved in {save_key_keeping_previous(url, secret)}"
    except OSError as error:
        is_saved, outcome = False, f"not saved ({error})"
    if temporary is None:
        heading = "This is the admin's key. It is shown this once:"
        advice = [f"For `tocsin`    {outcome}{'' if is_saved else '; `tocsin login` does it'}"]
    else:
        heading = (
            "This output may be kept in a log, so this admin key works for "
            f"{TEMPORARY_LIFETIME // HOUR} hours:"
        )
        advice = [
            f"For `tocsin`    a key that lasts is {outcome}",
            "",
            "To get in later, create your account in the web UI now, or run on this machine:",
            *(["The saved key   tocsin login --show"] if is_saved else []),
            "A new key       tocsin keys recover --database URL",
        ]
    shown = temporary or secret
    lines = [
        heading,
        "",
        f"    {shown}",
        "",
        f"In a browser    {link_base}/sign-in#key={shown}",
        f"In a shell      export TOCSIN_KEY={shown}",
        *advice,
    ]
    sys.stderr.write("\n" + textwrap.indent("\n".join(lines), "    ") + "\n\n")
    sys.stderr.flush()
