"""Split a POSIX shell script into simple commands, and expand their words."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from tocsin.importers.errors import Untranslatable
from tocsin.importers.references import COMPUTED, excerpt, make_placeholder

MAX_SCRIPT_LENGTH = 128 * 1024
"""The maximum length of a script, before and after expansion; Linux's limit for one argument."""

ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL | re.ASCII)

_EXPANSION = r"\$\(\([^()]*+\)\)|\$\([^()]*+\)|`[^`]*+`|\$\{[^{}]*+\}|\$[A-Za-z_]\w*+|\$[\d?$!#@*-]"
_DOLLAR = r"\$(?![({])"
_DOUBLE_QUOTED = rf'"(?>(?:\\.|{_EXPANSION}|{_DOLLAR}|[^"\\$`])*)"'
_UNQUOTED = rf"""\\.|{_EXPANSION}|{_DOLLAR}(?!['"])|[^ \t\n'"\\$`;|&<>()]+"""
_WORD_PART = rf"'[^']*'|{_DOUBLE_QUOTED}|{_UNQUOTED}"
_FLAGS = re.DOTALL | re.ASCII
_PART = re.compile(_WORD_PART, _FLAGS)
_QUOTED_PART = re.compile(rf"""\\[$`"\\\n]|{_EXPANSION}|[^\\$`]+|.""", _FLAGS)
_TOKEN = re.compile(
    r"(?P<blank>[ \t]+|\\\n|#[^\n]*|\d?>&[\d-]|< ?/dev/null)|(?P<redirect>[\d&]?>[>&]?)"
    rf"|(?P<operator>&&|\|\||[;|&\n])|(?P<word>(?:{_WORD_PART})+)",
    _FLAGS,
)
_VARIABLE = re.compile(r"\$([A-Za-z_]\w*)|\$\{([A-Za-z_]\w*)(?::?\?[^$`]*|:-([\w./:@-]*))?\}")
_COMPUTED = re.compile(
    r"\$.|\$\{?RANDOM\}?|\$\(\([^`]*|(?:\$\(|`)(?:/usr)?(?:/bin/)?(?:date|hostname|shuf)\b[^;|&>`\n]*[)`]"
)
_FILE_CONTENT = re.compile(r"(?:\$\(|`)(?:cat +|< *)(/[\w./-]+)[)`]")


@dataclass(slots=True)
class Command:
    """A simple shell command, with its unexpanded words and output redirections."""

    operator: str
    """The shell operator before this command: ``;``, ``&&``, ``||``, ``|`` or ``&``."""
    words: list[str] = field(default_factory=list)
    redirects: list[tuple[str, str]] = field(default_factory=list)
    """The command's output redirections, each as its operator and file name."""


def parse_script(text: str) -> list[Command]:
    """Return the commands of a script; raises ``Untranslatable`` for unsupported syntax."""
    check_script_length(len(text))
    commands = [Command(";")]
    redirect, position = "", 0
    while position < len(text):
        token, command = _TOKEN.match(text, position), commands[-1]
        if token is None or (redirect and token.lastgroup not in {"blank", "word"}):
            raise Untranslatable(
                f"its shell syntax at {excerpt(text[position:], 20)!r} is not supported"
            )
        position = token.end()
        if token.lastgroup == "redirect":
            redirect = token[0]
        elif token.lastgroup == "word" and redirect:
            command.redirects.append((redirect, token[0]))
            redirect = ""
        elif token.lastgroup == "word":
            command.words.append(token[0])
        elif token.lastgroup == "operator":
            if command.words or command.redirects:
                commands.append(Command(token[0].replace("\n", ";")))
            elif token[0] != "\n":
                raise Untranslatable(f"it has no command before '{token[0]}'")
    if not (commands[-1].words or commands[-1].redirects):
        redirect = redirect or commands.pop().operator
    if redirect not in {"", ";", "&"}:
        raise Untranslatable(f"it ends with '{redirect}'")
    return commands


def check_script_length(length: int) -> None:
    """Raise ``Untranslatable`` if a script or its expansion is too long."""
    if length > MAX_SCRIPT_LENGTH:
        raise Untranslatable(f"its command expands to more than {MAX_SCRIPT_LENGTH:,} characters")


class WordExpander:
    """Expands quotes and variables in shell words, using placeholders for undefined variables."""

    def __init__(self, variables: Mapping[str, str]) -> None:
        self._variables = variables
        self._length = 0

    @property
    def substituted_length(self) -> int:
        """The number of characters that variables and substitutions have produced so far."""
        return self._length

    def expand(self, word: str) -> str:
        """Expand a word without field splitting, as in an assignment."""
        return "".join(value for value, _ in self._expand_word_parts(word))

    def expand_and_split(self, word: str) -> list[str]:
        """Expand a word into arguments, splitting unquoted variables at white space."""
        arguments: list[str] = []
        unfinished: list[str] = []
        for value, split in self._expand_word_parts(word):
            first, *others = re.split(r"[ \t\n]+", value) if split else [value]
            if first or not split:  # Empty quotes make an argument; an empty variable does not.
                unfinished.append(first)
            if others:
                if unfinished:
                    arguments.append("".join(unfinished))
                *whole, last = others
                arguments += whole
                unfinished = [last] if last else []
        return [*arguments, "".join(unfinished)] if unfinished else arguments

    def expand_all(self, words: Iterable[str]) -> list[str]:
        """Expand the words of a command into its arguments."""
        return [argument for word in words for argument in self.expand_and_split(word)]

    def _compute(self, part: str) -> str:
        """Return the value of a substitution that is more than a variable."""
        raise Untranslatable(f"it computes {excerpt(part)} on each run")

    def _expand_word_parts(self, word: str) -> Iterator[tuple[str, bool]]:
        """Yield each expanded part of a shell word, and whether to split it at white space."""
        for part in _PART.findall(word):
            if part[0] == "'":
                yield part[1:-1], False
            elif part[0] == '"':
                yield "".join(map(self._expand_part, _QUOTED_PART.findall(part[1:-1]))), False
            elif part != "\\\n":
                yield self._expand_part(part), part[0] in "$`"

    def _expand_part(self, part: str) -> str:
        if len(part) == 1 or part[0] not in "\\$`":
            return part
        if part[0] == "\\":
            return part[1].strip("\n")
        variable = _VARIABLE.fullmatch(part)
        if variable and (name := variable[1] or variable[2]) != "RANDOM":
            value = self._variables.get(name, make_placeholder(name)) or variable[3] or ""
        elif _COMPUTED.fullmatch(part):
            value = COMPUTED
        # Kubernetes rotates service account tokens, so a copy would stop working.
        elif (file := _FILE_CONTENT.fullmatch(part)) and "serviceaccount" not in part:
            value = self._variables.get(file[1], make_placeholder(file[1]))
        else:
            value = self._compute(part)
        self._length += len(value)
        check_script_length(self._length)
        return value
