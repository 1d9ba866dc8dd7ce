"""An output is the non-empty lines of a file or of a JSON member, as written, or it is unusable."""

import json

import pytest

from tocsin.domain.deferred.attempts import WorkerResult
from tocsin.domain.executions.declared_outputs import (
    Unusable,
    judge_outputs,
    read_answer,
    read_file,
)

MISSING = None
IDS = "\n".join(map(str, range(10_000)))

FILES = {
    "a line": ("/a b.sql\n", "/a b.sql"),
    "no final line break": ("x", "x"),
    "an empty file": ("", ""),
    "only line breaks": ("\n\r\n", ""),
    "several lines, without the empty ones": ("a\n\nb\n", "a\nb"),
    "duplicates stay": ("a\na\n", "a\na"),
    "CRLF and a BOM are dropped": ("\ufeffa\r\nb\r\n", "a\nb"),
    "spaces stay": ("  a \n", "  a "),
    "but alone they are no value": (" \n", ""),
    "stars are text": ("***\n", "***"),
    "another name's pair is text": ("day=2027-01-10/a.csv\n", "day=2027-01-10/a.csv"),
    "the longest line": ("é" * 1_000, "é" * 1_000),
    "the most lines": (IDS, IDS),
    "its own name, as scripts used to print it": ("file=x\n", Unusable("own name and = in line 1")),
    "its own name in capitals": ("a\nFILE=x\n", Unusable("own name and = in line 2")),
    "a longer line is not cut": (f"a\n{'x' * 1_001}", Unusable("1,001 characters in line 2")),
    "nor are more lines": (f"{IDS}\nx", Unusable("has 10,001 lines")),
    "columns": ("1\tx\n", Unusable("U+0009 within line 1")),
    "colors": ("\x1b[1mx\n", Unusable("U+001B within line 1")),
    "a progress meter": ("10%\r100%\n", Unusable("a line break within line 1")),
}
ANSWERS = {
    "a member": ('{"file": "x"}', "x"),
    "a BOM": ('\ufeff{"file": "x"}', "x"),
    "a number keeps its digits": ('{"file": 1.10}', "1.10"),
    "a large number": ('{"file": 12345678901234567890123}', "12345678901234567890123"),
    "a boolean": ('{"file": true}', "true"),
    "an array": ('{"file": ["x", 1.10, ""]}', "x\n1.10"),
    "an array of one": ('{"file": ["x"]}', "x"),
    "an empty text": ('{"file": ""}', ""),
    "an empty array": ('{"file": []}', ""),
    "null": ('{"file": null}', MISSING),
    "a nested member": ('{"data": {"file": "x"}}', MISSING),
    "an object": ('{"file": {}}', Unusable("is an object")),
    "an array of objects": ('{"file": [1, {"id": 1}]}', Unusable("an object as item 2")),
    "null in an array": ('{"file": [null]}', Unusable("null as item 1")),
    "a line break would make two items": ('{"file": ["x\\ny"]}', Unusable("break within item 1")),
    "bytes that could not be decoded": ('{"file": "caf\ufffd"}', Unusable("charset")),
    "a pair": ("file=a=b\r\n", "a=b"),
    "pairs of other names beside it": ("rows=12\n\nfile=x", "x"),
    "a repeated name is a list": ("file=old\nfile=new\n", "old\nnew"),
    "an empty pair": ("file=\n", ""),
    "any other line may be the rest of a value": ("file=a.csv\nb.csv\n", MISSING),
    "as is the end of base64": (f"file={'QUJD' * 19}\nQUI=\n", MISSING),
    "a log before it": ("working\nfile=x\n", MISSING),
    "another letter case": ("FILE=x\n", MISSING),
}


def assert_read(found, expected):
    if isinstance(expected, Unusable):
        assert expected.problem in found.problem
    else:
        assert found == expected


@pytest.mark.parametrize("case", FILES)
def test_the_value_in_a_file(case):
    text, expected = FILES[case]
    assert_read(read_file("file", text, has_failed=False), expected)


@pytest.mark.parametrize("case", ANSWERS)
def test_the_value_in_an_answer(case):
    text, expected = ANSWERS[case]
    assert_read(read_answer(["file"], text).get("file"), expected)


def test_a_failure_gives_only_finished_lines():
    assert read_file("file", "a\nb\n/dum", has_failed=True) == "a\nb"


def test_outputs_of_over_a_mebibyte_together_fail_a_success():
    lines = ["x" * 1_000] * 600
    found = read_answer(["a", "b"], json.dumps({"a": lines, "b": lines}))
    assert "error" not in judge_outputs(["a"], found, WorkerResult(), "")
    assert judge_outputs(["a", "b"], found, WorkerResult(), "") == {
        "error_kind": "output",
        "error": "its outputs have 1,201,198 bytes, and at most 1 MiB is allowed",
    }
