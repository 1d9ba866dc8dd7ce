"""Shared fixtures and helpers belong in a conftest.py or a helper module."""

import re
from pathlib import Path

TESTS = Path(__file__).parents[2]
IMPORT = re.compile(r"^ *(?:from \S+ )?import (?:\([^)]*|.*)", re.MULTILINE)


def test_no_file_imports_from_a_test_file():
    imports = [
        f"{path.relative_to(TESTS)}: {statement}"
        for path in TESTS.rglob("*.py")
        for statement in IMPORT.findall(path.read_text())
        if re.search(r"\btest_\w", statement)
    ]
    assert imports == []
