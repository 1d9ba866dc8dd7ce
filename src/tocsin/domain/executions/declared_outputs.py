"""The values that a job declares in ``outputs``, and that each of its successes must give.

An output is the non-empty lines of a command's file or of a JSON member: none, one or many. It is
stored as one text, in which line breaks separate them. No value is ever read from a log, or cut.

A success with a missing or unusable output fails like one that breaks a bound: its work is done, so
it is not retried, and a person has to look at it.
"""

import json
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple, Protocol

from tocsin.domain.calls.placeholders import PARAM_NAME
from tocsin.domain.executions.model import OUTPUTS, ErrorKind
from tocsin.domain.jobs.parameters import MAX_VALUE, UNSAFE
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.value import Value

MAX_LINES: Final = 10_000
MAX_BYTES: Final = 1_024 * 1_024
"""The size of all outputs of a run together."""

_UNDECODED = re.compile("[\ufffd\u2400-\u241f\u2421]")
"""What stands in a decoded response for an invalid byte or a control character."""


class Unusable(NamedTuple):
    """Why an output cannot be passed on, in words that follow its name. They quote none of it."""

    problem: str


type Found = Mapping[str, str | Unusable]
"""What a run has given, by the names that occur."""


class DeclaredOutputs(Value, frozen=True, kw_only=True):
    """The outputs that an open attempt must give."""

    names: tuple[str, ...]


def declare_outputs(names: Sequence[str]) -> DeclaredOutputs | None:
    """Return what a new attempt must give, if its job declares outputs."""
    return DeclaredOutputs(names=tuple(names)) if names else None


def name_variable(name: str) -> str:
    """Return the variable in which a command finds the path of an output's file."""
    return f"TOCSIN_OUTPUT_{name.upper()}"


def format_outputs(names: Sequence[str]) -> str:
    """Return the options with which ``tocsin jobs mark`` takes the values of some outputs."""
    return " ".join(f"--output {name}=VALUE" for name in names)


def split_lines(text: str) -> list[str]:
    """Split a text at its line ends, without those and without a byte order mark."""
    return [line.removesuffix("\r") for line in text.removeprefix("\ufeff").split("\n")]


def read_file(name: str, text: str, *, has_failed: bool) -> str | Unusable:
    """Read an output from its file. The last line of a command that ``has_failed`` may be cut."""
    lines = split_lines(text[: text.rfind("\n") + 1] if has_failed else text)
    for number, line in enumerate(lines, 1):
        if line[: len(name) + 1].lower() == f"{name.lower()}=":
            return Unusable(
                f"begins with its own name and = in line {number}; write only the value"
            )
    return join_lines(lines)


def join_lines(lines: Sequence[str], unit: str = "line") -> str | Unusable:
    """Return the output that consists of some lines, of which the blank ones do not count."""
    for number, line in enumerate(lines, 1):
        if found := UNSAFE.search(line):
            what = "a line break" if found[0] in "\r\n" else f"the character U+{ord(found[0]):04X}"
            return Unusable(f"has {what} within {unit} {number:,}; give one plain value per {unit}")
        if len(line) > MAX_VALUE:
            size = f"{len(line):,} characters in {unit} {number:,}"
            return Unusable(f"has {size}, and at most {MAX_VALUE:,} are allowed")
    if len(kept := [line for line in lines if line.strip()]) > MAX_LINES:
        return Unusable(f"has {len(kept):,} {unit}s, and at most {MAX_LINES:,} are allowed")
    return "\n".join(kept)


def read_member(value: object) -> str | Unusable:
    """Read an output from a JSON value. A number or boolean becomes its text."""
    items = value if isinstance(value, list) else [value]
    for number, item in enumerate(items, 1):
        if not isinstance(item, str | int | float):
            what = "null" if item is None else "an array" if isinstance(item, list) else "an object"
            found = f"has {what} as item {number:,}" if items is value else f"is {what}"
            return Unusable(f"{found}; give text, a number, a boolean or an array of these")
    return join_lines([own if isinstance(own, str) else json.dumps(own) for own in items], "item")


def parse_as_written(text: str | bytes) -> Any:
    """Parse JSON, with each number as its text, so that 1.10 keeps its digits."""
    return json.loads(text, parse_int=str, parse_float=str, parse_constant=str)


def read_members(names: Sequence[str], data: Mapping[str, Any]) -> Found:
    """Read outputs from a JSON object, in which null is no value."""
    return {name: read_member(data[name]) for name in names if data.get(name) is not None}


def read_answer(names: Sequence[str], text: str) -> Found:
    """Read outputs from a whole response or a return value: a JSON object, or lines of pairs."""
    data = None
    with suppress(ValueError, RecursionError):
        data = parse_as_written(text.removeprefix("\ufeff"))
    found = read_members(names, data if isinstance(data, dict) else _read_pairs(names, text))
    altered = Unusable("has a control character, or bytes that are not valid in its charset")
    return {
        name: altered if isinstance(value, str) and _UNDECODED.search(value) else value
        for name, value in found.items()
    }


def _read_pairs(names: Sequence[str], text: str) -> Mapping[str, list[str]]:
    """Read a text in which every line is ``NAME=VALUE``. Any other line could belong to a value."""
    values = defaultdict(list)
    for line in filter(None, split_lines(text)):
        name, is_pair, value = line.partition("=")
        # The last line of base64 looks like a name without a value.
        if not (is_pair and (name in names or (PARAM_NAME.fullmatch(name) and value.strip("=")))):
            return {}
        values[name].append(value)
    return values


def refuse_secrets(found: Found, mask: Mask | None) -> Found:
    """Make each output unusable that contains a secret of its run, so that none is stored."""
    return {
        name: describe_secret(secret)
        if mask and isinstance(value, str) and (secret := mask.name_secret(value)) is not None
        else value
        for name, value in found.items()
    }


def describe_secret(name: str) -> Unusable:
    """Say that an output contains a secret, whose ``name`` is empty if it has none."""
    secret = f"the secret {name}" if name else "a credential of its call"
    return Unusable(f"contains {secret}, which the next job must read by itself")


class _Result(Protocol):
    @property
    def error_kind(self) -> ErrorKind | None: ...

    @property
    def details(self) -> Mapping[str, Any] | None: ...


def judge_outputs(names: Sequence[str], found: Found, result: _Result, cure: str) -> dict[str, Any]:
    """Return the fields of a result that its outputs change. ``cure`` is for a missing one.

    A failure keeps its error. Its usable outputs are stored for the job's failure handler, except
    the empty ones, which it may not have got to.
    """
    usable = {name: value for name in names if isinstance(value := found.get(name), str)}
    problems = [
        f"the output {name} {value.problem}"
        for name in names
        if isinstance(value := found.get(name), Unusable)
    ]
    if (size := sum(len(value.encode()) for value in usable.values())) > MAX_BYTES:
        problems.append(f"its outputs have {size:,} bytes, and at most 1 MiB is allowed")
        usable = {}
    if missing := [name for name in names if name not in found]:
        which = "output" if len(missing) == 1 else "outputs"
        problems.append(f"it gave no value for the {which} {', '.join(missing)}; {cure}")
    fields: dict[str, Any] = {}
    if problems and result.error_kind is None:
        fields = {"error_kind": ErrorKind.OUTPUT, "error": "; ".join(problems)}
    if problems or result.error_kind is not None:
        usable = {name: value for name, value in usable.items() if value}
    return fields | ({"details": {**(result.details or {}), OUTPUTS: usable}} if usable else {})
