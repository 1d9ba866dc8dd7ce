"""Find the top-level operators and the variables of shell text, without interpreting it."""

import re
from collections.abc import Iterator

_OPERATOR = re.compile(r"&&|\|\||;|(?<![<>|])&(?!>)")
_UNSUPPORTED = re.compile(r"""\$['"\[]|<<|(?<![^\s;&|(])case\s""")
"""Syntax that shells read differently, or in which parentheses need not be balanced."""
_CLOSERS = {"$(": ")", "${": "}", "(": ")", '"': '"'}
_OPAQUE = re.compile(r"\\.|'[^']*'|`(?:[^`\\]|\\.)*`", re.DOTALL)
_BRACKETS = re.compile(r"(?<![^\s;&|(])(?:\[\[(?=\s)|\]\](?![^\s;&|)]))")

_LITERAL = re.compile(r"""\\.|'[^']*'|("(?:[^"\\]|\\.)*")|(?<!\S)#.*""")
_REFERENCE = re.compile(r"\\.|\$\$|\$(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)\})", re.ASCII)
_DEFINITION = re.compile(
    r"(?<![\w$-])(\w+)\+?=|\$\{(\w+):?=|\bfor (\w+)|\b(?:read|getopts|printf -v)\b([^;|&<]*)"
)
_INNER_SCRIPT = re.compile(r"\S*sh -[a-z]*c '([^']*)'")
_SHELL_VARIABLE = re.compile(
    r"_|BASH\w*|ZSH\w*|E?UID|HOSTNAME|IFS|LINENO|(?:OLD)?PWD|OPT(?:ARG|IND)|OSTYPE|PIPESTATUS|PPID"
    r"|S?RANDOM|REPLY|(?:EPOCH)?SECONDS"
)


def split_list(text: str) -> list[tuple[int, str]] | None:
    """Return the position and text of each ``&&``, ``||``, ``;`` and ``&`` that is not nested.

    Returns ``None`` if the text is incomplete, or has syntax that this function does not know.
    """
    operators: list[tuple[int, str]] = []
    closers: list[str] = []
    at = 0
    while at < len(text):
        char, expected = text[at], closers[-1] if closers else ""
        is_quoted = expected == '"'
        opener = next((closer for closer in _CLOSERS if text.startswith(closer, at)), "")
        if char in "\\`" or (char == "'" and not is_quoted):
            opaque = _OPAQUE.match(text, at)
            if opaque is None or (char == "'" and "}" in closers):
                return None
            at = opaque.end()
            continue
        if char == expected:
            closers.pop()
        elif opener and not (is_quoted and opener == "("):
            closers.append(_CLOSERS[opener])
            at += len(opener) - 1
        elif is_quoted or expected == "}":
            pass
        elif char == ")" or _UNSUPPORTED.match(text, at):
            return None
        elif char == "#" and text[at - 1 : at] in " \t;&|(":
            break
        elif brackets := _BRACKETS.match(text, at):
            if brackets[0] == "[[":
                closers.append("]]")
            elif expected == "]]":
                closers.pop()
        elif not closers and (operator := _OPERATOR.match(text, at)):
            operators.append((at, operator[0]))
            at = operator.end() - 1
        at += 1
    return None if closers else operators


def find_outside_variables(text: str) -> list[str]:
    """Return the variables that a script reads without a default, and does not set itself."""
    defined = set(re.findall(r"\w+", " ".join(map(" ".join, _DEFINITION.findall(text)))))
    names = dict.fromkeys(_iter_references(text))
    return [name for name in names if name not in defined and not _SHELL_VARIABLE.fullmatch(name)]


def _iter_references(text: str) -> Iterator[str]:
    if inner := _INNER_SCRIPT.match(text):
        yield from _iter_references(inner[1])
    for match in _REFERENCE.finditer(_LITERAL.sub(lambda found: found[1] or " ", text)):
        if name := match[1] or match[2]:
            yield name
