"""What ``tocsin jobs import`` reads: lines in any encoding of Unicode, and no documents."""

import json
from pathlib import Path

import pytest

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.files.line_input import read_lines

JOB = {"name": "é", "schedule": {"every": "1h"}, "target": {"log": "hi"}}
LINE = json.dumps(JOB, ensure_ascii=False) + "\n"


def read(path: Path, data: bytes) -> bytes:
    path.write_bytes(data)
    return b"".join(line + b"\n" for lines in read_lines(str(path)) for line in lines)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-32"])
@pytest.mark.parametrize("count", [0, 1, 20_000])
def test_every_encoding_of_unicode_is_sent_as_utf_8(
    tmp_path: Path, encoding: str, count: int
) -> None:
    text = LINE * count
    assert read(tmp_path / "jobs", text.encode(encoding)) == text.encode()


@pytest.mark.parametrize(
    "text",
    [
        json.dumps({"jobs": [JOB]}, indent=2),
        json.dumps({"jobs": [JOB]}),
        json.dumps([JOB, JOB], indent=2),
        json.dumps([JOB, JOB]),
        json.dumps(JOB, indent=2),
        "jobs:\n  - name: a\n",
        "- name: a\n  schedule: {every: 1h}\n",
        "---\nname: a\n",
    ],
)
def test_a_document_is_refused_once_and_before_anything_is_sent(tmp_path: Path, text: str) -> None:
    with pytest.raises(CommandFailed, match=r"is one document.*tocsin jobs apply -f"):
        read(tmp_path / "jobs", text.encode())


@pytest.mark.parametrize("first", ['{"name": "a", "sch', "nonsense", '{"jobs": 1}', "3"])
def test_one_bad_line_is_not_mistaken_for_a_document(tmp_path: Path, first: str) -> None:
    text = f"{first}\n{LINE}"
    assert read(tmp_path / "jobs", text.encode()) == text.encode()
