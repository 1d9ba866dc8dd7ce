"""Numbers in output: what is read, what is refused, and that chunks make no difference."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.growth.inputs.growth import find_growth, measure
from tests.support.tables import table
from tocsin.domain.numbers.scanner import (
    Scan,
    find_all_numbers,
    finish_scan,
    read_numbers,
    scan_chunk,
)
from tocsin.domain.numbers.wording import describe_unreadable, format_range

NAMES = ["rows", "r", "db.rows"]


def scan(chunks, names=NAMES):
    found = Scan()
    for chunk in chunks:
        found = scan_chunk(names, found, chunk)
    return found


@pytest.mark.parametrize(
    ("text", "reading"),
    [
        ("rows=12", 12),
        ("done: rows=12, skipped=3.", 12),
        ("rows=12,errors=0", 12),
        ("Imported rows=12.", 12),
        ("rows=      12\r\n", 12),  # As `wc` prints it on macOS.
        ('rows="12"', 12),
        ("rows=-.5 in 3s", -0.5),
        ("rows=1.5e3", 1500),
        ('{"rows":12,"x":1}', 12),
        ('{"rows" : "12"}', 12),
        ("{'rows': 12}", 12),
        ("rows=1\nrows=12\nbad_rows=3", 12),
        ("rows=12 2027-01-01", 12),
        *((f"{prefix}rows=1", None) for prefix in ("bad_", "bad-", "x.", "--", "ar", "é")),
        ('rows_bad=1 "bad rows": 1 ROWS=1 rows: 1', None),
        *(
            (f"rows={text} and more", text)
            for text in ("1,204", "1.204.000", "1,5", "1 204", "1'204", "1_204", "1\u202f204")
        ),
        *((f"rows={text}\n", text) for text in ("48M", "48 MB", "4.8GiB", "48%", "0x1F", "1e999")),
        ("rows=2027-01-01", "2027-01-01"),
        ('{"rows":5,"batches":[{"rows":5},{"rows":0}]}', 5),
        ('{"a":{"rows":1},"b":{"rows":5},"c":{"d":{"rows":0}}}', 5),
        ('{"rows":null,"a":{"rows":0}}', ""),
        (r'{"rows":5,"a":"}\"}\\","b":{"rows":0},"log":"rows=0"}', 5),
        ('INFO 3" disk: {\r\n "rows": 5,\r\n "a": [\r\n{"rows": 0}\r\n]}', 5),
        ("{'rows': 5, 'a': {'rows': 0}}", 5),
        ('{"rows":1}\n{"summary":{"rows":5}}', 5),
        ('{"rows":1,"cut\n{"rows":5}', 5),
        ('a { b\n{"rows":1}\nc {{ d\n{"rows":5}', 5),
        ('{"rows":1,"a":{\nrows=5', 5),
        ("\x1b[36mrows\x1b[0m=\x1b[1;35m5\x1b[0m", 5),
        ("rows=48\x1b[0mM", "48M"),
        ("rows=3/10", "3/10"),
        ("rows: 1204", 1204),
        ("rows: 1\r\n  rows:   12 \r\nDone", 12),
        ("rows: 1,204\n", "1,204"),
        ("rows=5\nrows: 7\n", 5),
        ('rows: 7\n{"rows": 5}', 5),
        *((text, None) for text in ("bad rows: 1", "rows: 1 of 2", "rows: 48 MB", "rows: many")),
        *((f"rows=12\nrows={text}", "") for text in ("", "\n5", "null", "NaN", "hunter2", "-")),
    ],
)
def test_a_number_is_read_or_refused_wherever_the_text_is_split(text, reading):
    data = text.encode()
    for chunks in splits(data):
        assert finish_scan(NAMES, scan(chunks)).last.get("rows") == reading


def splits(data):
    yield from ([data[:at], data[at:]] for at in range(len(data)))
    yield [bytes([byte]) for byte in data]


DOCUMENTS = st.recursive(
    st.integers(0, 99),
    lambda parts: (
        st.lists(st.dictionaries(st.sampled_from(["rows", "a"]), parts), max_size=3)
        | st.dictionaries(st.sampled_from(["rows", "a", "b"]), parts)
    ),
    max_leaves=8,
)


def values_by_depth(part, depth=0):
    if isinstance(part, list):
        for item in part:
            yield from values_by_depth(item, depth)
    elif isinstance(part, dict):
        for name, value in part.items():
            if name == "rows":
                yield depth, value if isinstance(value, int) else ""
            yield from values_by_depth(value, depth + 1)


@given(DOCUMENTS, st.sampled_from([None, 1]), st.integers(1, 30))
def test_bounds_see_the_extremes_at_the_outermost_depth_of_a_document(document, indent, size):
    found = list(values_by_depth(document))
    expected = [value for depth, value in found if depth == min(dict(found))] or [None]
    data = b"[INFO] done\n" + json.dumps(document, indent=indent).encode()
    chunks = [data[at : at + size] for at in range(0, len(data), size)]
    values = finish_scan(NAMES, scan(chunks)).list_values("rows")
    assert values[-1] == expected[-1]
    if found and "" not in expected:
        assert (min(values), max(values)) == (min(expected), max(expected))
    assert ("" in values) == ("" in expected)


KEYS = [form.format(name) for name in NAMES for form in ("{}=", "\n{}: ", '"{}": ', "'{}' :")]
PIECES = [*NAMES, *"=:\"' \n,._-e", " MB", "é", "x" * 60, "9" * 45, *"{{{}\\", *"[]", "}\n{", "},{"]
PIECES += ["\x1b[0m"]
PARTS = (st.sampled_from(texts).map(str.encode) for texts in (KEYS, PIECES, ["1", "204", " "]))
TEXTS = st.lists(st.one_of(*PARTS, st.binary(max_size=2)), min_size=10, max_size=60).map(b"".join)


@given(TEXTS, st.randoms(use_true_random=True))
def test_chunks_and_repeated_chunks_give_the_readings_of_the_whole_text(text, rng):
    found, end = Scan(), 0
    while end < len(text):
        start, end = max(0, end - rng.choice([0, 0, 3])), end + rng.choice([1, 2, 5, 40])
        found = scan_chunk(NAMES, found, text[start:end], start)
        assert len(found.partial) < 300
    assert finish_scan(NAMES, found) == read_numbers(NAMES, text)


@given(
    st.dictionaries(
        st.sampled_from([*NAMES, "bad_rows", "rows2"]),
        st.integers(-(2**53), 2**53) | st.floats(allow_nan=False, allow_infinity=False),
    ),
    st.sampled_from([None, 2]),
)
def test_what_programs_print_is_read_back(numbers, indent):
    wanted = {name: value for name, value in numbers.items() if name in NAMES}
    pairs = " ".join(f"{name}={value}" for name, value in numbers.items())
    for text in (json.dumps(numbers, indent=indent), repr(numbers), pairs):
        assert read_numbers(NAMES, text.encode()).last == wanted
        assert find_all_numbers(text.encode(), 10) == numbers


@pytest.mark.parametrize(("before", "after"), [(b"rows=12", b"34\n"), (b"bad", b"rows=5\n")])
def test_nothing_is_read_across_missing_bytes(before, after):
    found = scan_chunk(NAMES, scan([before]), after, len(before) + 1).found
    assert not isinstance(found.get("rows"), int)


def test_the_state_between_chunks_keeps_no_other_text():
    for text in (b"password=hunter2", b"rows=hunter2", b"rows=1 hunter2", b"rows: hunter2"):
        state = scan([text])
        assert b"hunter" not in bytes.fromhex(state.partial) + state.line.encode()


@table(
    ("name", "low", "high", "text"),
    {
        "large ends share their unit": ("bytes", 11_204_331, 11_900_000, "11 to 12 million"),
        "ends that round alike merge": ("bytes", 11_204_331, 11_300_000, "about 11 million"),
        "only the large end gets a unit": ("bytes", 950_000, 1_240_000, "950,000 to 1.2 million"),
        "a small end keeps both exact": ("bytes", 20, 3_040_000, "20 to 3,040,000"),
        "small numbers stay exact": ("paid", 280, 340, "280 to 340"),
        "equal ends are one number": ("paid", 7, 7, "7"),
        "a duration has units of time": ("duration", 2_890.2, 3_130, "48m to 52m"),
    },
)
def test_a_range_is_written_briefly(name, low, high, text):
    assert format_range(name, low, high) == text


def test_a_missing_name_with_dots_suggests_its_last_part():
    assert describe_unreadable("archive.stats.nfiles", None).endswith("try nfiles")


LINES = [
    "12:00:01 INFO copied bytes of table t0.25\n",
    "bytes=1 ",
    "xbytes=",
    "bytes: 1 \n",
    "}]\n]",
    '{"message_type":"status","bytes":1204,"current":{"file":"/srv/a","rows":3}}\n',
    '{"bytes":1204},',
]
"""A log, texts that consist of matches and of near matches, and JSON."""


def read_five(text):
    scan([text.encode()], ["bytes", "rows", "tables", "errors", "seconds"])


@pytest.mark.parametrize("line", LINES)
def test_reading_takes_linear_time(line):
    assert not find_growth(read_five, lambda size: line * (size // len(line)), 10_000, floor=0.002)


if __name__ == "__main__":
    for line in LINES:
        cost = min(measure(read_five, line * (100_000 // len(line))) for _ in range(5))
        print(f"{cost * 1_000:.1f} ms for 100 kB of {line!r}")
