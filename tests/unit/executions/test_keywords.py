"""Searching text for several keywords."""

import pytest

from tocsin.domain.executions.keywords import Keywords, KeywordSearch

KEYWORDS = Keywords(success=("done", "Zürich"), failure=("error", "rejected"))


@pytest.mark.parametrize(
    ("chunks", "found"),
    [
        (["done", "bye"], None),
        ([r"Z\u00fcrich"], None),
        ([r"Z\u00FCrich"], None),
        (["Done"], "no success keyword"),
        (["rejected", "done"], '"rejected"'),
        (["done, err", "or"], '"error"'),
        (["eeer", "r", "or"], '"error"'),
    ],
)
def test_any_keyword_in_any_chunk_counts_and_a_failure_wins(chunks, found):
    search = KeywordSearch()
    for chunk in chunks:
        search = KEYWORDS.search(search, chunk.encode(), None)
    assert KEYWORDS.error(search, "output") == (found and f"the output contains {found}")


def test_a_keyword_is_found_across_the_steps_of_a_long_search():
    assert KEYWORDS.check(b"." * 65_535 + b"done", "response") is None
