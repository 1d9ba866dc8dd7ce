"""Which resources the words of a search find, and in which order."""

import pytest

from tocsin.domain.search.terms import SearchHit, parse_terms, rank


@pytest.mark.parametrize(
    ("query", "name", "found"), [("# bakcup", "backup", True), ("#1234", "1235", False)]
)
def test_a_word_may_have_a_typo_and_a_number_may_not(query, name, found):
    [term] = parse_terms(query, fuzzy=True)
    assert term.occurs_in(name) is found


def test_a_name_with_all_words_precedes_a_shorter_one_with_some():
    terms = parse_terms("job nightly backup", fuzzy=False)
    full, partial = (
        rank(SearchHit(kind="job", namespace="shop", name=name), terms, "shop")
        for name in ("nightly-backup", "backup")
    )
    assert full < partial
