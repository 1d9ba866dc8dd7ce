"""Adding to a day's counts."""

import random
from collections import Counter

import pytest
from msgspec.structs import asdict

from tocsin.domain.reliability.counts import Counts
from tocsin.domain.reliability.table import CountTable


@pytest.mark.parametrize("seed", range(20))
def test_added_tables_equal_the_sums_by_key(seed):
    chance, table, expected = random.Random(seed), CountTable(), Counter()
    for _ in range(12):
        fields = chance.sample(Counts.__struct_fields__, chance.randrange(3))
        new = {
            str(key): {name: chance.randrange(4) for name in fields}
            for key in chance.sample(range(60), chance.randrange(20))
        }
        table.add(CountTable.from_counts({key: Counts(**one) for key, one in new.items()}))
        expected.update({(key, name): n for key, one in new.items() for name, n in one.items()})
        found = {(key, name): n for key, one in table.rows() for name, n in asdict(one).items()}
        assert Counter(found) == expected
        assert table.keys == sorted({*table.keys, *new})


@pytest.mark.parametrize(
    ("keys", "failed"), [("abcde", [0, 1, 0, 2, 0]), ("acd", [0, 0, 2]), ("d", [2])]
)
def test_selected_rows_keep_their_counts_and_missing_ones_are_zero(keys, failed):
    table = CountTable.from_counts({"b": Counts(failed=1), "d": Counts(failed=2)})
    assert [counts.failed for _, counts in table.select(list(keys)).rows()] == failed
