"""The manual defines each term once, and uses none that has been replaced."""

import re

from tests.project.manual.pages import ROOT

ABOUT_THE_API = {"api", "library", "glossary", "concepts", "metrics", "observability"}


def test_the_glossary_repeats_only_period_and_repair_from_the_concepts():
    concepts, glossary = (
        {term.removesuffix("s") for term in re.findall(r"\*\*([\w ]+)\*\*", text.lower())}
        for text in (
            (ROOT / "docs/concepts.md").read_text(),
            (ROOT / "docs/usage/glossary.md").read_text(),
        )
    )
    assert {"job", "run", "monitor", "incident"} <= concepts
    assert "misfire" in glossary
    # The web UI uses these two everywhere, so people look them up before they read the concepts.
    assert {"period", "repair"} <= glossary
    assert concepts & glossary <= {"period", "repair"}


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
