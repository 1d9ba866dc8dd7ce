"""A test's path is its kind, then its subject, and shared code is in no test file."""

import re
from pathlib import Path

TESTS = Path(__file__).parents[2]
IMPORT = re.compile(r"^ *(?:from \S+ )?import (?:\([^)]*|.*)", re.MULTILINE)
NOT_IN_THE_SOURCE = {"integration/released"}


def packages_in(folder):
    return [path.parent for path in folder.glob("*/__init__.py")]


def test_the_guide_explains_each_of_at_most_twelve_kinds():
    guide = (TESTS.parent / "docs/internals/testing.md").read_text()
    layout = guide.partition("## Layout")[2].partition("\n## ")[0]
    kinds = sorted(kind.name for kind in packages_in(TESTS))

    assert sorted(re.findall(r"^\| `(\w+)` \|", layout, re.MULTILINE)) == kinds
    assert len(kinds) <= 12


def test_a_subject_has_the_name_that_it_has_in_the_source():
    source = {path.stem for top in ("src", "ui/src") for path in (TESTS.parent / top).rglob("*")}
    unknown = {
        f"{kind.name}/{subject.name}"
        for kind in packages_in(TESTS)
        for subject in packages_in(kind)
        if kind.name not in ("project", "support") and subject.name not in source
    }

    assert unknown == NOT_IN_THE_SOURCE


def test_no_file_imports_from_a_test_file():
    imports = [
        f"{path.relative_to(TESTS)}: {statement}"
        for path in TESTS.rglob("*.py")
        for statement in IMPORT.findall(path.read_text())
        if re.search(r"\btest_\w", statement)
    ]
    assert imports == []
