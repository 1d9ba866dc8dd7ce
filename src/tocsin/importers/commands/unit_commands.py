"""Translate the command lines of a systemd service (``systemd.service(5)``)."""

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any

from tocsin.importers.errors import Untranslatable
from tocsin.importers.shell.parser import check_script_length

_PIECE = re.compile(r"""(\s+)|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|((?:[^\s"'\\]|\\.)+)|(.)""")
_ESCAPE = re.compile(r"\\(x[0-7][0-9a-fA-F]|[01][0-7]{2}|.)")
_ESCAPED = dict(zip("abfnrtvs\\\"';", "\a\b\f\n\r\t\v \\\"';", strict=True))
_WHOLE_VARIABLE = re.compile(r"\$([A-Za-z_]\w*)", re.ASCII)
_VARIABLE = re.compile(r"(\$\$|\$\{[A-Za-z_]\w*\})", re.ASCII)
_PREFIXES = "-:+!@|"


@dataclass(frozen=True, slots=True)
class _CommandLine:
    words: Sequence[str]
    ignores_failure: bool
    expands_variables: bool


def template_name(unit: str) -> str:
    """Return the name of an instance's template, as ``a@.timer`` for ``a@b.timer``."""
    prefix, _, instance = unit.partition("@")
    return f"{prefix}@.{instance.rpartition('.')[2]}" if "." in instance else unit


def unit_specifiers(unit: str) -> dict[str, str]:
    """Return the specifiers that follow from a unit's name."""
    stem = PurePosixPath(unit).stem
    prefix, _, instance = stem.partition("@")
    unescaped = re.sub(
        r"\\x([0-9a-f]{2})", lambda code: chr(int(code[1], 16)), instance.replace("-", "/")
    )
    return {"%": "%", "n": unit, "N": stem, "p": prefix, "i": instance, "I": unescaped}


def expand_specifiers(text: str, specifiers: Mapping[str, str]) -> str:
    """Replace specifiers such as ``%i``; raise ``Untranslatable`` for one that is unknown."""

    def substitute(found: re.Match[str]) -> str:
        if found[1] not in specifiers:
            raise Untranslatable(f"it uses the specifier {found[0]}")
        return specifiers[found[1]]

    return re.sub(r"%([A-Za-z0-9%])", substitute, text)


def split_words(text: str) -> list[str]:
    """Split the value of a unit setting into words, following systemd's quoting rules."""
    check_script_length(len(text))
    words: list[str] = []
    in_word = False
    for part in _PIECE.finditer(text):
        if part[5]:
            raise Untranslatable(f"it has an unclosed quote or a stray backslash: {text}")
        if not part[1]:
            start = words.pop() if in_word else ""
            words.append(start + _ESCAPE.sub(_unescape, part[part.lastindex or 0]))
        in_word = not part[1]
    return words


def _unescape(found: re.Match[str]) -> str:
    code = found[1]
    if len(code) == 3:
        return chr(int(code[1:], 16) if code[0] == "x" else int(code, 8))
    if code in "xuU23":
        raise Untranslatable(f"it uses the escape {found[0]}…")
    return _ESCAPED.get(code, found[0])


def convert_commands(
    lines: Sequence[str],
    specifiers: Mapping[str, str],
    success_codes: Sequence[int],
) -> dict[str, Any]:
    """Convert a service's ``ExecStart`` lines to an argument list or shell script for a runner."""
    commands = [_parse_command(line, specifiers) for line in lines]
    (first, *others) = commands
    has_variables = first.expands_variables and any("$" in word for word in first.words)
    if not (others or has_variables or first.ignores_failure):
        return {"argv": list(first.words)}
    script = ["set -f"]
    accepted = "|".join(map(str, success_codes))
    for index, command in enumerate(commands, 1):
        words = " ".join(
            map(
                _quote_except_variables if command.expands_variables else shlex.quote, command.words
            )
        )
        if command.ignores_failure:
            script.append(f"{words} || true")
        elif index == len(commands):
            script.append(f"exec {words}")
        elif accepted:
            script.append(f"{words} || {{ s=$?; case $s in {accepted}) ;; *) exit $s;; esac; }}")
        else:
            script.append(f"{words} || exit")
    return {"script": "\n".join(script)}


def _parse_command(line: str, specifiers: Mapping[str, str]) -> _CommandLine:
    command = line.lstrip(_PREFIXES)
    prefix = line[: len(line) - len(command)]
    if unsupported := prefix.strip("-:"):
        raise Untranslatable(f"a command has the prefix {unsupported}")
    words = [expand_specifiers(word, specifiers) for word in split_words(command)]
    if not words:
        raise Untranslatable("a command is empty")
    if ";" in words and "\\;" not in command:
        raise Untranslatable("it separates commands with ';'")
    return _CommandLine(words, ignores_failure="-" in prefix, expands_variables=":" not in prefix)


def _quote_except_variables(word: str) -> str:
    """Quote a word for the shell so that its variables expand as in systemd."""
    if _WHOLE_VARIABLE.fullmatch(word):
        return word  # Split at whitespace.
    parts = (
        shlex.quote(part) if index % 2 == 0 else "'$'" if part == "$$" else f'"{part}"'
        for index, part in enumerate(_VARIABLE.split(word))
        if part
    )
    return "".join(parts) or "''"
