"""Showing the credentials that a removal or a demotion leaves behind, and asking about them."""

import sys
from collections.abc import Sequence
from typing import Annotated, TypeAlias

import typer

from tocsin.cli.display.output import Item, print_note, single_line
from tocsin.domain.access.permissions import namespace_suffix

Revoke: TypeAlias = Annotated[
    bool | None,
    typer.Option(
        "--revoke/--keep",
        help="What happens to the credentials that they hold. Default: ask in a terminal, or keep.",
    ),
]


def ask_to_revoke(credentials: Item | None) -> bool:
    """In a terminal, list what a person holds, and ask whether to revoke it."""
    if not (credentials and credentials["held"] and sys.stdin.isatty()):
        return False
    _print_effects("they were shown these credentials; if you revoke them:", credentials["held"])
    return typer.confirm("Revoke them?", err=True)


def print_credentials(credentials: Item | None) -> None:
    """Print what was revoked and what stays valid. An older server sends neither."""
    if not credentials:
        return
    _print_effects("revoked:", credentials["revoked"])
    _print_effects("they hold these, which stay valid; if you revoke them:", credentials["held"])
    if unknown := credentials["unknown"]:
        print_note(f"it is unknown who has these: {', '.join(map(_name, unknown))}")
    if count := credentials["elsewhere"]:
        print_note(f"they hold {count:,} more in other namespaces, whose admins are notified")
    print_note(f"also consider {', '.join(credentials['consider'])}")


def _print_effects(title: str, credentials: Sequence[Item]) -> None:
    if credentials:
        print_note(title)
    for credential in credentials:
        print_note(f"  {_name(credential)}\n    {credential['effect']}")


def _name(credential: Item) -> str:
    kind = credential["kind"].replace("_url", " URL").replace("_", " ")
    return single_line(f"{kind} {credential['name']}{namespace_suffix(credential['namespace'])}")
