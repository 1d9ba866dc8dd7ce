"""What docs/operations/troubleshooting.md quotes is what the program says."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/operations/troubleshooting.md").read_text()
SOURCE = "\n".join(path.read_text() for path in (ROOT / "src").rglob("*.py"))
SENTENCES = re.sub(r'"\s*\n\s*f?"', "", SOURCE)
"""The source with each text in one piece that is written over several lines."""

SYMPTOMS = "\n".join(re.findall(r"^\| (.*?) \|", PAGE, re.MULTILINE))
EVENTS = sorted(set(re.findall(r"`([a-z_]+\.[a-z_]+)`", SYMPTOMS)))
MESSAGES = sorted(set(re.findall(r"\*([^*]+)\*", SYMPTOMS)))


def test_the_page_quotes_events_and_messages() -> None:
    assert len(EVENTS) > 10
    assert len(MESSAGES) > 10


@pytest.mark.parametrize("event", EVENTS)
def test_quoted_events_exist_in_the_source(event: str) -> None:
    assert f'"{event}"' in SOURCE


@pytest.mark.parametrize("message", MESSAGES)
def test_quoted_messages_exist_in_the_source(message: str) -> None:
    for part in message.split("…"):
        assert part.strip(" ,") in SENTENCES
