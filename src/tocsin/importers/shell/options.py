"""Parse getopt-style command-line options."""

from collections import deque
from collections.abc import Mapping, Sequence

from tocsin.importers.errors import Untranslatable
from tocsin.importers.references import require_resolved


class ParsedOptions:
    """The options and positional arguments of a command line."""

    def __init__(
        self, words: Sequence[str], *, valued: Mapping[str, str], flags: Mapping[str, str]
    ) -> None:
        """Parse arguments. ``valued`` and ``flags`` map each alias to the option's long name.

        Raises ``Untranslatable`` for an unknown option.
        """
        self._valued = valued
        self._flags = flags
        self.values: dict[str, list[str]] = {}
        self.in_order: list[tuple[str, str]] = []
        self.positional: list[str] = []
        remaining = deque(words)
        while remaining:
            word = remaining.popleft()
            if word == "--":
                self.positional += remaining
                break
            if word.startswith("--"):
                self._parse_long_option(word[2:], remaining)
            elif word.startswith("-") and word != "-":
                self._parse_short_options(word[1:], remaining)
            else:
                self.positional.append(word)

    def __contains__(self, name: str) -> bool:
        return name in self.values

    def get_all(self, name: str) -> list[str]:
        """Return all values of an option, in order."""
        return self.values.get(name, [])

    def get_last(self, name: str) -> str | None:
        """Return the last value of an option, or ``None`` if it is absent."""
        return next(reversed(self.get_all(name)), None)

    def _parse_long_option(self, word: str, remaining: deque[str]) -> None:
        name, equals, value = word.partition("=")
        if name in self._valued:
            self._record_option(
                self._valued[name], value if equals else self._pop_value(f"--{name}", remaining)
            )
        elif name in self._flags:
            self._record_option(self._flags[name], "")
        else:
            raise Untranslatable(f"--{name} has no equivalent")

    def _parse_short_options(self, word: str, remaining: deque[str]) -> None:
        if word in self._flags:  # such as wget's -nv
            self._record_option(self._flags[word], "")
            return
        for at, letter in enumerate(word):
            if letter in self._valued:
                rest = word[at + 1 :]
                self._record_option(
                    self._valued[letter], rest or self._pop_value(f"-{letter}", remaining)
                )
                return
            if letter not in self._flags:
                require_resolved(word, "an option")
                raise Untranslatable(f"-{letter} has no equivalent")
            self._record_option(self._flags[letter], "")

    def _record_option(self, name: str, value: str) -> None:
        self.values.setdefault(name, []).append(value)
        self.in_order.append((name, value))

    def _pop_value(self, option: str, remaining: deque[str]) -> str:
        if not remaining:
            raise Untranslatable(f"{option} has no value")
        return remaining.popleft()


def option_aliases(text: str) -> dict[str, str]:
    """Parse lines such as ``X request`` into a map from each option alias to the long name."""
    names: dict[str, str] = {}
    for line in text.strip().splitlines():
        *letters, name = line.split()
        names |= dict.fromkeys([*letters, name], name)
    return names
