"""What the first page makes a browser fetch."""

import gzip
import json
import re

import pytest

from tests.e2e.conftest import ROOT
from tests.e2e.contexts import STATIC
from tests.e2e.layout import FIRST_PAGE


def scripts_of_the_first_page() -> set[str]:
    """What the entry imports, and what that imports: fetched before anything is shown."""
    manifest = json.loads((STATIC / "manifest.json").read_text())
    waiting = ["index.html"]
    found: set[str] = set()
    while waiting:
        chunk = manifest[waiting.pop()]
        if chunk["file"] not in found:
            found.add(chunk["file"])
            waiting += chunk.get("imports", [])
    return found


def test_the_first_page_is_small() -> None:
    scripts = scripts_of_the_first_page()
    size = sum(len(gzip.compress((STATIC / name).read_bytes(), 9)) for name in scripts)
    assert size < FIRST_PAGE, f"{size:,} bytes in {sorted(scripts)}"
    # The others are fetched when they are visited.
    manifest = json.loads((STATIC / "manifest.json").read_text())
    for page in ("Jobs", "Job", "Editor", "Timeline", "Executions", "Execution", "Cluster"):
        assert manifest[f"src/pages/{page}.tsx"]["file"] not in scripts


def test_no_file_of_the_pages_names_another_host() -> None:
    index = (STATIC / "index.html").read_text()
    assert re.findall(r'(?:src|href)="(?!\./)', index) == []
    assert "<script>" not in index
    for sheet in (STATIC / "assets").glob("*.css"):
        assert re.findall(r"url\((?!\./|data:)[^)]*\)", sheet.read_text()) == []


@pytest.mark.parametrize("name", ["package-lock.json", ".npmrc"])
def test_no_registry_is_named(name: str) -> None:
    assert re.findall(r"https?://[^\"]*registry[^\"]*", (ROOT / "ui" / name).read_text()) == []


def test_the_styles_of_every_component_are_imported():
    """Without its styles, a component works and looks broken."""
    sources = "".join(one.read_text() for one in (ROOT / "ui/src").rglob("*.tsx"))
    imported = re.findall(r'import \{([^}]*)\} from "@mantine/core"', sources)
    styled = {one.stem for one in (ROOT / "ui/node_modules/@mantine/core/styles").glob("*.css")}
    loaded = re.findall(r"core/styles/(\w+)\.css", (ROOT / "ui/src/mantine.css").read_text())
    assert set(re.findall(r"\w+", " ".join(imported))) & styled <= set(loaded)
