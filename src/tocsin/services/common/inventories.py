"""The comparison of stored resources with an inventory: a runner's files, or a source's entries."""

from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass

from tocsin.store.port import Cursor, Page


@dataclass(frozen=True, kw_only=True, slots=True)
class Comparison[T]:
    """The stored resources that concern an inventory."""

    listed: Mapping[str, T]
    """Those that it names, whoever maintains them."""
    unlisted: list[T]
    """Those that its sender maintains, and that it does not name."""


async def compare_inventory[T](
    names: Collection[str],
    load_page: Callable[[Cursor], Awaitable[Page[T]]],
    start: Cursor,
    *,
    name_of: Callable[[T], str],
    is_own: Callable[[T], bool],
) -> Comparison[T]:
    """Compare an inventory's names with what is stored.

    The sender's resources share a prefix, so they are adjacent in the index of names. ``start`` is
    the cursor that begins with that prefix.
    """
    prefix, cursor = str(start[0]), start
    listed: dict[str, T] = {}
    unlisted: list[T] = []
    while True:
        page = await load_page(cursor)
        for item in page.items:
            if name_of(item) in names:
                listed[name_of(item)] = item
            elif is_own(item):
                unlisted.append(item)
        if page.next is None or not all(name_of(item).startswith(prefix) for item in page.items):
            return Comparison(listed=listed, unlisted=unlisted)
        cursor = page.next
