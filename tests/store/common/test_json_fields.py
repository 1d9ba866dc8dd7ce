"""Conditions on JSON columns match only top-level fields, whatever else a row holds."""

import pytest
from sqlalchemy import Text, literal, select

from tocsin.store.sql.common.json_fields import json_equals, json_has_field, json_includes

FIELDS = '"pool":"a_b","on":true,"of":[1,12,3]'
MATCHES = {
    f"{{{FIELDS}}}": True,
    '{"pool": "a_b", "on": true, "of": [3, 12]}': True,
    rf'{{"text":"\u0000 \ud83d \\u \\\u0001",{FIELDS}}}': True,
    f'{{"metadata":{{{FIELDS}}}}}': False,
    f'{{"pool":"A_B","on":false,"of":null,"body":{{{FIELDS}}}}}': False,
    f'{{{FIELDS},"truncated': False,
    f'{{{FIELDS},"truncated":{{}}': False,
    f'{{{FIELDS},"truncated":"}}': False,
    rf'{{"text":"{{ \" {{ \\",{FIELDS}}}': True,
    None: False,
}


async def evaluate(store, text, build, *arguments):
    # The limit keeps PostgreSQL from evaluating every branch of a CASE in advance, as constants.
    row = select(literal(text, Text).label("data")).limit(1).subquery()
    return await store._db.read(lambda conn: conn.scalar(select(build(row.c.data, *arguments))))


@pytest.mark.parametrize(
    "condition",
    [
        (json_equals, "pool", "a_b"),
        (json_equals, "on", True),
        (json_has_field, "of"),
        (json_includes, "of", 12),
    ],
)
async def test_a_condition_matches_only_its_top_level_field(store, condition):
    assert {text: await evaluate(store, text, *condition) for text in MATCHES} == MATCHES


async def test_an_array_does_not_include_the_digits_of_its_numbers(store):
    assert not await evaluate(store, '{"of":[12,21]}', json_includes, "of", 1)
