"""The order and scope of search results and tag counts."""

from functools import partial

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import (
    job,
)
from tests.support.store.drive import (
    add,
)
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.search.terms import parse_terms
from tocsin.store.port.search import SearchQuery


async def search(store, text, kind=SubjectKind.JOB, namespaces=None, **fields):
    terms = parse_terms(text, fuzzy=False)
    return await store.search(
        SearchQuery(kind=kind, terms=terms, namespaces=namespaces, preferred="ops", **fields)
    )


async def test_an_exact_name_ranks_first_then_the_namespace_then_short_matching_names(store):
    own = partial(job, namespace="ops")
    ranked = [
        job("sync"),
        own("sync-a"),
        own("sync-b"),
        own("a-long-sync"),
        own("x", tags=("sync",)),
        job("syncs"),
    ]
    await add(store, *reversed(ranked))

    assert [hit.name for hit in await search(store, "sync")] == [each.name for each in ranked]


async def test_every_word_must_match_and_a_name_with_all_ranks_first(store):
    await add(store, job("sync"), job("mail", tags=("sync",)), job("sync-mail"))

    assert [hit.name for hit in await search(store, "mail sync")] == ["sync-mail", "mail"]


@pytest.mark.parametrize("foreign_tags", [0, 40])
async def test_a_search_covers_each_allowed_namespace_and_tag(store, foreign_tags):
    await add(
        store,
        job("sync-a", namespace="ops", tags=("red",)),
        job("sync-b", tags=("blue",)),
        job("sync-c", tags=("green",)),
        job("sync-d", namespace="other", tags=("red", *map(str, range(foreign_tags)))),
    )
    find = partial(search, store, "sync", namespaces=["default", "ops"])

    assert [hit.name for hit in await find(any_tags=("red", "blue"))] == ["sync-a", "sync-b"]
    assert await find(any_tags=()) == await find(namespaces=[]) == []


async def test_a_hit_shows_the_title_or_else_the_description(store):
    desk = AlertDesk(store)
    await desk.monitor("sync-a", title="Title", description="Text")
    await desk.monitor("sync-b", description="Text")

    assert [hit.detail for hit in await search(store, "sync", SubjectKind.MONITOR)] == [
        "Title",
        "Text",
    ]


@pytest.mark.parametrize("kind", [SubjectKind.JOB, SubjectKind.MONITOR])
async def test_the_most_used_tags_of_what_is_visible_come_first(store, kind):
    create = getattr(AlertDesk(store), kind.value)
    for name in ("az", "bz", "cz"):
        await create(name, tags=tuple(name))
    await create("foreign", tags=("b",), namespace="ops")

    counts = await store.count_tags("default", kind, any_tags=("b", "c"), limit=2)

    assert list(counts.items()) == [("z", 2), ("b", 1)]
