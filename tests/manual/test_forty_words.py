"""The first hour needs forty words, and the manual uses none that they have replaced."""

import re

from tests.manual.pages import ROOT

ABOUT_THE_API = {"api", "library", "glossary", "concepts", "metrics", "observability"}


def test_the_glossary_begins_with_the_forty_words_of_the_concepts():
    concepts = (ROOT / "docs/concepts.md").read_text().partition("\n## ")[0]
    cells = re.findall(r"(?m)^\| [^|]+ \| ([a-z, ]+) \|$", concepts)
    words = ", ".join(cells).split(", ")
    first_table = (ROOT / "docs/usage/glossary.md").read_text().split("\n## ")[1]
    assert len(set(words)) == 40
    assert re.findall(r"\*\*(.+?)\*\*", first_table.lower()) == words


def test_the_guides_say_run_and_silence():
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]
    found = {}
    for page in pages:
        if page.stem in ABOUT_THE_API or page.parent.name == "internals":
            continue
        text = page.read_text()
        prose = re.sub(r"```.*?```|`.*?`|\]\(.*?\)", "", text, flags=re.DOTALL)
        words = re.findall(r"(?i)\b(?:executions?|mut(?:e[ds]?|ing))\b", prose)
        if words := words + re.findall("tocsin executions|silences mute", text):
            found[page.name] = words
    assert found == {}
