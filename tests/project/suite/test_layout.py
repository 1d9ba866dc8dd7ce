"""A test's path is its kind, then its subject, and shared code is in no test file."""

import ast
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


def list_unnamed_rows(source):
    """Yield the lines of the rows without an id in the tables with four or more columns."""
    tree = ast.parse(source)
    values = {
        ast.unparse(one.targets[0]): one.value for one in tree.body if type(one) is ast.Assign
    }
    for call in ast.walk(tree):
        match call:
            case ast.Call(ast.Attribute(attr="parametrize"), [ast.Tuple(columns), rows], []):
                rows = values.get(getattr(rows, "id", ""), rows)
                for row in getattr(rows, "elts", ()) if len(columns) >= 4 else ():
                    if "id=" not in ast.unparse(row):
                        yield row.lineno


def test_each_row_of_a_wide_table_has_a_name():
    example = "x.parametrize(('a', 'b', 'c', 'd'), [\n(1, 2, 3, 4),\nparam(1, 2, 3, 4, id='a')])"
    assert list(list_unnamed_rows(example)) == [2]
    unnamed = [
        f"{path.relative_to(TESTS)}:{line}"
        for path in TESTS.rglob("test_*.py")
        for line in list_unnamed_rows(path.read_text())
    ]
    assert unnamed == []
