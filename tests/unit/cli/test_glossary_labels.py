"""The labels of the command line use the words of the glossary."""

import ast
import re
from pathlib import Path

import tocsin.cli
from tocsin.cli.display.output import format_state
from tocsin.domain.executions.model import State

RETIRED = re.compile(
    r"\b(fire[sd]?|firing|pending|claimed|tries|lateness|held|trials?|reliability reports?)\b",
    re.IGNORECASE,
)


def with_retired_words(texts):
    return [text for text in texts if RETIRED.search(text)]


def headings_and_labels():
    """Yield the texts of up to three words in the source that begin with a capital letter."""
    for path in Path(tocsin.cli.__file__).parent.rglob("*.py"):
        nodes = list(ast.walk(ast.parse(path.read_text())))
        # A value of another program, which the source only compares with, is no label.
        compared = {value for node in nodes for value in getattr(node, "comparators", ())}
        for node in nodes:
            if (
                node not in compared
                and isinstance(node, ast.Constant)
                and re.fullmatch(r"[A-Z]\w*( \w+){0,2}", str(node.value))
            ):
                yield str(node.value)


def test_headings_and_labels_use_no_retired_word():
    texts = list(headings_and_labels())
    assert {"ATTEMPTS", "Next run"} <= set(texts)
    assert with_retired_words(texts) == []


def test_state_labels_use_no_retired_word():
    assert with_retired_words(format_state(state).plain for state in (*State, "held")) == []
