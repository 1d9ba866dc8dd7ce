"""Extracts code blocks, shell commands and inline code from the manual."""

import re
import shlex
import textwrap
from pathlib import Path

ROOT = Path(__file__).parents[3]
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]

_FENCED = re.compile(r"^ *```(.*)\n((?:.*\n)*?) *```$", re.MULTILINE)


class Unclassified(AssertionError):
    """An example that is neither run nor exempt."""


def blocks(markdown):
    """The language and text of each fenced block."""
    return [(language, textwrap.dedent(text)) for language, text in _FENCED.findall(markdown)]


def inline_code(markdown):
    return re.findall(r"`([^`\n]+)`", _FENCED.sub("", markdown))


def commands(language, text):
    """The commands of a script, or those after a prompt in a console session."""
    lines = iter(text.splitlines())
    for line in lines:
        if language == "console" and not line.startswith("$ "):
            continue
        command = line.removeprefix("$ ")
        while not _is_complete(command):
            command += "\n" + next(lines)
        if shlex.split(command, comments=True):
            yield command.replace("\\\n", " ")


def section(page, heading):
    """The text below a heading of a page such as ``docs/guides/production.md``, up to the next."""
    markdown = (ROOT / page).read_text()
    found = re.search(
        rf"^#+ {re.escape(heading)}\n((?:{_FENCED.pattern}\n|(?!#+ ).*\n)*)", markdown, re.MULTILINE
    )
    assert found, f"{page} has no heading {heading!r}"
    return found[1]


def shell_commands(markdown):
    """The commands of all shell blocks, in order."""
    scripts = [block for block in blocks(markdown) if block[0] in {"sh", "console"}]
    return [command for script in scripts for command in commands(*script)]


def _is_complete(command):
    if heredoc := re.search(r"<<'?(\w+)", command):
        return command.endswith(f"\n{heredoc[1]}")
    try:
        shlex.split(command, comments=True)
    except ValueError:  # An open quote, or a backslash at the end.
        return False
    return True


def programs(command):
    """The programs that a command line starts."""
    lexer = shlex.shlex(command, posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    found, at_start = set(re.findall(r"\$\((\S+)", command)), True
    for word in lexer:
        if word in {"|", "||", "&&", "&", ";", "("}:
            at_start = True
        elif at_start and not re.match(r"\w+=", word):
            found.add(word)
            at_start = False
    return found
