"""Evaluate the expressions of a GitHub Actions workflow, as in a run that a schedule started."""

import json
import re
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace

from tocsin.importers.errors import Untranslatable
from tocsin.importers.references import require_resolved

Value = str | bool | None
Lookup = Callable[[str], Value]
"""Returns the value of a name such as ``github.event_name``."""

MAX_EXPRESSION_LENGTH = 4_000

_EMBEDDED = re.compile(r"\$\{\{((?:(?!\$\{\{).)*?)\}\}", re.DOTALL)
_TOKEN = re.compile(r"'(?:[^']|'')*'|[=!<>]=|&&|\|\||[\w.*-]+(?:\(\))?|\S")
_STATUS_FUNCTION = re.compile(r"\b(?:always|success|failure|cancelled)\(\)", re.IGNORECASE)
_TEXT_TESTS: dict[str, Callable[[str, str], bool]] = {
    "contains": str.__contains__,
    "startswith": str.startswith,
    "endswith": str.endswith,
}
_CONSTANTS: dict[str, Value] = {
    **dict.fromkeys(("true", "always()"), True),
    **dict.fromkeys(("false", "failure()", "cancelled()"), False),
    "null": None,
}


@dataclass(frozen=True, slots=True)
class _Unknown:
    """A value that the import cannot compute. It matters only if it decides the result."""

    error: Untranslatable
    truth: bool | None = None
    """Known for ``unknown && false`` and ``unknown || true``."""


_Operand = Value | list[str] | _Unknown


def expand_expressions(text: str, lookup: Lookup) -> str:
    """Replace each ``${{ … }}`` with its value; raise ``Untranslatable`` for an unsupported one."""

    def substitute(match: re.Match[str]) -> str:
        value = _Expression(match[1], lookup).evaluate()
        if isinstance(value, _Unknown):
            raise value.error
        return str(value).lower() if isinstance(value, bool) else value or ""

    return _EMBEDDED.sub(substitute, text)


def is_condition_true(condition: object, lookup: Lookup, *, after_skip: bool = False) -> bool:
    """Return whether an ``if`` holds when nothing has failed; raise ``Untranslatable`` if unknown.

    ``after_skip`` says that a needed job was skipped, which makes ``success()`` false. GitHub
    adds that function to every condition that has no status function.
    """
    if after_skip and not _STATUS_FUNCTION.search(str(condition)):
        return False
    if not isinstance(condition, str):
        return condition is None or bool(condition)
    whole = _EMBEDDED.fullmatch(condition.strip())
    expression = _Expression(whole[1] if whole else condition, lookup, success=not after_skip)
    truth = _get_truth(expression.evaluate())
    if isinstance(truth, _Unknown):
        raise truth.error
    return truth


def _find_unknown(*values: _Operand) -> _Unknown | None:
    for value in values:
        if isinstance(value, _Unknown):
            return _Unknown(value.error)
        try:
            require_resolved(value, "a condition")
        except Untranslatable as error:
            return _Unknown(error)
    return None


def _get_truth(value: _Operand) -> bool | _Unknown:
    if isinstance(value, _Unknown) and value.truth is not None:
        return value.truth
    return _find_unknown(value) or isinstance(value, list) or bool(value)


def _combine(left: _Operand, right: _Operand, *, decisive: bool) -> _Operand:
    """Return ``left || right`` if true is ``decisive``, and otherwise ``left && right``."""
    truth = _get_truth(left)
    if isinstance(truth, _Unknown):
        return replace(truth, truth=decisive) if _get_truth(right) is decisive else truth
    return left if truth is decisive else right


class _Expression:
    """Evaluates names, strings, logic, equality and text tests. Other values are unknown."""

    def __init__(self, text: str, lookup: Lookup, *, success: bool = True) -> None:
        self._error = Untranslatable(
            f"the expression {' '.join(text.split())[:80]} is not supported"
        )
        if len(text) > MAX_EXPRESSION_LENGTH:
            raise self._error
        self._tokens: list[str] = _TOKEN.findall(text)[::-1]
        self._lookup = lookup
        self._constants = _CONSTANTS | {"success()": success}

    def evaluate(self) -> Value | _Unknown:
        value = self._read_or()
        if self._tokens or isinstance(value, list):
            raise self._error
        return value

    def _take(self, *expected: str) -> str:
        return self._tokens.pop() if self._tokens and self._tokens[-1] in expected else ""

    def _read_until(self, closer: str) -> list[_Operand]:
        values = [self._read_or()]
        while self._take(","):
            values.append(self._read_or())
        if not self._take(closer):
            raise self._error
        return values

    def _read_or(self) -> _Operand:
        value = self._read_and()
        while self._take("||"):
            value = _combine(value, self._read_and(), decisive=True)
        return value

    def _read_and(self) -> _Operand:
        value = self._read_comparison()
        while self._take("&&"):
            value = _combine(value, self._read_comparison(), decisive=False)
        return value

    def _read_comparison(self) -> _Operand:
        value = self._read_operand()
        while operator := self._take("==", "!=", "<", "<=", ">", ">="):
            sides = value, self._read_operand()
            left, right = (
                side.lower() if side and isinstance(side, str) else bool(side) for side in sides
            )
            results: dict[str, _Operand] = {"==": left == right, "!=": left != right}
            value = _find_unknown(*sides) or results.get(operator, _Unknown(self._error))
        return value

    def _read_operand(self) -> _Operand:
        if self._take("!"):
            truth = _get_truth(self._read_operand())
            return truth if isinstance(truth, _Unknown) else not truth
        value = self._read_until(")")[0] if self._take("(") else self._read_term()
        while self._tokens and self._tokens[-1][0] in "[.":
            if self._tokens.pop() == "[":
                self._read_until("]")
            value = _Unknown(self._error)
        return value

    def _read_term(self) -> _Operand:
        token = self._tokens.pop() if self._tokens else ""
        if len(token) > 1 and token[0] == "'":
            return token[1:-1].replace("''", "'")
        if token.lower() in self._constants:
            return self._constants[token.lower()]
        if self._take("("):
            arguments = self._read_until(")")
            return _find_unknown(*arguments) or self._call(token.lower(), arguments)
        if not re.fullmatch(r"[A-Za-z_]\w*\.[\w.-]+", token):
            return _Unknown(self._error)
        try:
            return self._lookup(token)
        except Untranslatable as error:
            return _Unknown(error)

    def _call(self, function: str, arguments: list[_Operand]) -> _Operand:
        match ["" if argument is None else argument for argument in arguments]:
            case [str(text), str(part)] if function in _TEXT_TESTS:
                return _TEXT_TESTS[function](text.lower(), part.lower())
            case [list(items), str(item)] if function == "contains":
                return item.lower() in map(str.lower, items)
            case [str(text)] if function == "fromjson":
                with suppress(ValueError):
                    found = json.loads(text)
                    if isinstance(found, list) and all(isinstance(item, str) for item in found):
                        return found
        return _Unknown(self._error)
