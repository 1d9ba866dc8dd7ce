"""The comparison of a runner's or a source's entries with what is stored."""

from tocsin.services.common.inventories import compare_inventory
from tocsin.store.port import Page


async def test_pages_are_read_until_one_leaves_the_senders_prefix():
    pages = {"db.": ["db.a", "db.b"], "db.b": ["db.c", "web.a"]}

    async def load_page(cursor):
        return Page(items=pages[cursor[0]], next=(pages[cursor[0]][-1],))

    found = await compare_inventory(
        {"db.b"}, load_page, ("db.",), name_of=str, is_own=lambda name: name.startswith("db.")
    )
    assert (list(found.listed), found.unlisted) == (["db.b"], ["db.a", "db.c"])
