"""The command line, and the messages of the server, use the words of the glossary."""

import ast
import re
from pathlib import Path

import typer

import tocsin.cli
from tocsin.cli.display.output import format_state
from tocsin.cli.main import app
from tocsin.domain.execution import State

RETIRED = re.compile(
    r"\b(fire[sd]?|firing|pending|claimed|tries|lateness|held|trials?|reliability reports?)\b",
    re.IGNORECASE,
)
CODE = re.compile(r"`[^`]*`|--[\w-]+")


def with_retired_words(texts):
    return [text for text in texts if RETIRED.search(CODE.sub("", text))]


def help_texts(command):
    for one in (command, *command.params):
        yield one.help or ""
    for name in getattr(command, "commands", {}):
        yield from help_texts(command.resolve_command(command.context_class(command), [name])[1])


def headings_and_labels():
    """Yield the texts of up to three words in the source that begin with a capital letter."""
    for path in Path(tocsin.cli.__file__).parent.rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Constant) and re.fullmatch(
                r"[A-Z]\w*( \w+){0,2}", str(node.value)
            ):
                yield str(node.value)


def test_help():
    texts = list(help_texts(typer.main.get_command(app)))
    assert "Print the version." in texts
    assert with_retired_words(texts) == []


def test_headings_and_labels():
    texts = list(headings_and_labels())
    assert {"ATTEMPTS", "Next run"} <= set(texts)
    assert with_retired_words(texts) == []


def sentences():
    """Yield the source's texts of several words, except docstrings and the store's SQL."""
    root = Path(tocsin.__file__).parent
    for path in set(root.rglob("*.py")) - set(root.glob("store/**/*.py")):
        nodes = list(ast.walk(ast.parse(path.read_text())))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        for node in nodes:
            is_text = isinstance(node, ast.Constant) and node not in docstrings
            if is_text and re.search(r"\w \w", str(node.value)):
                yield str(node.value)


def test_messages():
    allowed = re.compile(
        r"held back"
        r"|claimed"  # A node claims runs. Only the state has another name.
        r"|\nt tries\n"  # An option of wget.
        r"|^Reliability report$"  # The default title, which is stored with each digest.
    )
    texts = [allowed.sub("", text) for text in sentences()]
    assert "it is at its rate limit" in texts
    assert with_retired_words(texts) == []


def test_states():
    assert with_retired_words(format_state(state).plain for state in (*State, "held")) == []
