"""The words and operators of shell text."""

from __future__ import annotations

import re
from collections.abc import Iterable

_QUOTED = r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.|`[^`]*`"""
_PARENTHESES = r"\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)"
_TOKEN = re.compile(
    rf"#.*|\[\[ .{{0,200}}? \]\]|(?=\(\([^;]{{0,200}}\)\)){_PARENTHESES}"
    rf"|&&|\|\||\|&|&>>?|;;|[;&|()]|(?:{_QUOTED}|[$<>]{_PARENTHESES}|[<>][&|]|[^\s;&|()])+"
)
COMMAND_SUBSTITUTION = re.compile(
    rf"""\\.|'[^']*'|> ?(?:"[^"]*"|\S+)|\$(?!\(\()({_PARENTHESES})|(`[^`]*`)"""
)
"""The alternatives without a group skip literal text and the names of output files."""
ENDS_COMMAND = frozenset({"&&", "||", "|", "|&", ";", ";;", "&", "&>", "(", ")"})


def split_tokens(text: str) -> list[str]:
    """Return the words, with their quotes, and the operators. Comments are left out."""
    return [token for token in _TOKEN.findall(text) if not token.startswith("#")]


def read_pipeline(tokens: Iterable[str]) -> list[list[str]]:
    """Return the words of each command of the pipeline with which the tokens begin."""
    stages: list[list[str]] = [[]]
    for token in tokens:
        if token in {"|", "|&"}:
            stages.append([])
        elif token in ENDS_COMMAND:
            break
        else:
            stages[-1].append(unquote(token))
    return stages


def unquote(token: str) -> str:
    """Return a word without its quotes."""

    def plain(quoted: re.Match[str]) -> str:
        if quoted[0].startswith('"'):
            return re.sub(r'\\(["$`\\])', r"\1", quoted[0][1:-1])
        return {"'": quoted[0][1:-1], "\\": quoted[0][1:]}.get(quoted[0][0], quoted[0])

    return re.sub(_QUOTED, plain, token)
