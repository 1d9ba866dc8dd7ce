"""Showing the credentials that a removal or a demotion leaves behind, and asking about them."""

from collections.abc import Sequence
from typing import Annotated, TypeAlias

import typer

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.display.output import Item, print_note, single_line
from tocsin.domain.access.permissions import namespace_suffix

Revoke: TypeAlias = Annotated[
    bool | None,
    typer.Option(
        "--revoke/--keep",
        help="What happens to the credentials that they hold. Default: ask in a terminal, or keep.",
    ),
]


DryRun: TypeAlias = Annotated[
    bool, typer.Option("--dry-run", help="Only list the credentials that they hold.")
]


def ask_to_revoke(known: Sequence[Item], *, revoke: bool | None, otherwise: str) -> bool:
    """List what a person holds, and ask whether to revoke it.

    Declining changes nothing, unless no option was given and the question ``otherwise`` is
    confirmed.
    """
    if not known or revoke is False:
        return bool(revoke)
    _print_effects("they were shown these credentials; if you revoke them:", known)
    if typer.confirm("Revoke them?", err=True):
        return True
    if revoke or not typer.confirm(otherwise, err=True):
        raise CommandFailed("nothing was changed")
    return False


def print_credentials(credentials: Item | None, *, dry_run: bool = False) -> None:
    """Print what was revoked and what stays valid."""
    if not credentials:
        return
    _print_effects("revoked:", credentials["revoked"])
    _print_effects("they hold these, which stay valid; if you revoke them:", credentials["held"])
    if dry_run and not credentials["held"]:
        print_note("--revoke would revoke nothing")
    if unknown := credentials["unknown"]:
        print_note(f"it is unknown who has these: {', '.join(map(_name, unknown))}")
    if count := credentials["elsewhere"]:
        verb = "would be" if dry_run else "are"
        print_note(f"they hold {count:,} more in other namespaces, whose admins {verb} notified")
    if kinds := credentials["consider"]:
        print_note(f"also consider {', '.join(kinds)}")


def _print_effects(title: str, credentials: Sequence[Item]) -> None:
    if credentials:
        print_note(title)
    for credential in credentials:
        print_note(f"  {_name(credential)}\n    {credential['effect']}")


def _name(credential: Item) -> str:
    kind = credential["kind"].replace("_url", " URL").replace("_", " ")
    return single_line(f"{kind} {credential['name']}{namespace_suffix(credential['namespace'])}")
