"""Makes long texts from a valid sample, by repeating one piece of it."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

_TOKEN = re.compile(r"\w+|\W")
_BRACKETS = {"(": ")", "[": "]", "{": "}"}
NUMBER = "\ue000"
"""In a repeated piece, this becomes a different number each time."""


@dataclass(frozen=True)
class Stretch:
    """Makes a text of about a given length."""

    start: str
    repeated: str
    end: str = ""
    closing: str = ""
    """Repeated as often, in front of ``end``."""
    middle: str = ""

    def __call__(self, length: int) -> str:
        room = length - len(self.start + self.middle + self.end)
        count = max(1, room // len(self.repeated.replace(NUMBER, "12345") + self.closing))
        if NUMBER in self.repeated:
            repeated = "".join(self.repeated.replace(NUMBER, f"{n:05}") for n in range(count))
        else:
            repeated = self.repeated * count
        return self.start + repeated + self.middle + self.closing * count + self.end

    def __str__(self) -> str:
        nested = f" + {self.middle[:20]!r} + {self.closing!r} * n" if self.closing else ""
        return f"{self.start[-40:]!r} + {self.repeated[:120]!r} * n{nested} + {self.end[:20]!r}"


def stretch(sample: str) -> list[Stretch]:
    """Repeat each word, sign, line and paragraph, and nest each pair of brackets."""
    found = []
    tokens = list(_TOKEN.finditer(sample))
    for index, token in enumerate(tokens):
        start = sample[: token.start()]
        for last in tokens[index : index + 4]:
            found.append(Stretch(start, sample[token.start() : last.end()], sample[last.end() :]))
        found.append(Stretch(start, token[0], "\x7f"))  # It turns invalid at the very end.
    for unit in (r".*\n", r"(?:.+\n)+\n", r"(?s)BEGIN:VEVENT.*?END:VEVENT\n", r"(?s).+"):
        for piece in re.finditer(unit, sample):
            start, end = sample[: piece.start()], sample[piece.start() :]
            words = list(re.finditer(r"[A-Za-z]\w*", piece[0]))
            found.append(Stretch(start, piece[0], end))
            for word in (*words[:3], *words[-1:]):
                numbered = piece[0][: word.end()] + NUMBER + piece[0][word.end() :]
                found.append(Stretch(start, numbered, end))
    for opening, closing in _list_brackets(sample):
        start, inner, end = sample[:opening], sample[opening : closing + 1], sample[closing + 1 :]
        found.append(Stretch(start, inner[0], end, closing=inner[-1], middle=inner))
        found.append(Stretch(start, f"{inner},", inner + end))
    return list(dict.fromkeys(found))


def _list_brackets(sample: str) -> Iterator[tuple[int, int]]:
    openings = []
    for position, character in enumerate(sample):
        if character in _BRACKETS:
            openings.append(position)
        elif openings and character == _BRACKETS[sample[openings[-1]]]:
            yield openings.pop(), position
