"""Evaluate the expressions of python-hcl2's parse tree."""

import json
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from decimal import Decimal
from typing import Any, TypeAlias

from tocsin.importers.hcl import functions
from tocsin.importers.hcl.syntax import (
    Node,
    as_identifier,
    children,
    get_token_types,
    parse_expression,
    source_text,
)
from tocsin.importers.hcl.values import (
    EvaluationBudget,
    EvaluationError,
    Namespace,
    Unknown,
    Unresolved,
    concatenate,
    get_collection_items,
    require_known,
    to_bool,
    to_number,
    to_set,
    to_string,
)
from tocsin.importers.references import PLACEHOLDER, is_settable

Scope: TypeAlias = Mapping[str, Any]
"""The local variables that Terraform's ``for``, ``for_each``, ``count`` and ``dynamic`` bind."""

_NUMERIC_OPERATORS: dict[str, Callable[[Decimal, Decimal], Decimal | bool]] = {
    "PLUS": operator.add,
    "MINUS": operator.sub,
    "ASTERISK": operator.mul,
    "SLASH": operator.truediv,
    "PERCENT": operator.mod,
    "LT": operator.lt,
    "GT": operator.gt,
    "LEQ": operator.le,
    "GEQ": operator.ge,
}
_PRIMITIVE_TYPES: dict[str | None, Callable[[Any], Any]] = {
    "string": to_string,
    "number": to_number,
    "bool": to_bool,
}
_ESCAPE = re.compile(r'\\([nrt"\\]|u[0-9a-fA-F]{4}|U00(?:0[0-9a-fA-F]|10)[0-9a-fA-F]{4})')
_ESCAPED = {"n": "\n", "r": "\r", "t": "\t", '"': '"', "\\": "\\"}
_TEMPLATE_START = re.compile(r"\$\$\{|%%\{|[$%]\{")
_COMBINING = frozenset({"conditional", "binary_op", "function_call", "string"})
_DIRECTIVE = "a template directive (%{ … })"


class Evaluator:
    """Evaluates Terraform expressions.

    ``root`` resolves top-level names such as ``var``. ``overrides`` maps references such as
    ``var.host`` to the values given with ``--set``.
    """

    def __init__(self, root: Callable[[str], Any], overrides: Mapping[str, str]) -> None:
        self._root = root
        self._overrides = overrides
        self.budget = EvaluationBudget()

    def evaluate(self, node: Node, scope: Scope) -> Any:
        """Return the value of an expression, or ``Unknown`` if it cannot be evaluated."""
        try:
            return self._evaluate(node, scope)
        except EvaluationError as error:
            return Unknown(str(error))

    def resolve_missing_ref(self, address: str) -> Any:
        """Return the value that ``--set`` gives an undefined reference, or else ``Unknown``."""
        return self._overrides.get(address, Unknown.for_reference(address))

    def convert_to_type(self, value: Any, constraint: Node) -> Any:
        """Convert a variable's value to its declared type, applying ``optional`` defaults."""
        self.budget.spend(1)
        if isinstance(value, Unknown):
            return value
        (node,) = children(constraint)
        if node.data != "function_call":
            convert = _PRIMITIVE_TYPES.get(as_identifier(node))
            return value if value is None or convert is None else convert(value)
        name, arguments = children(node)
        kind, (inner, *default) = source_text(name), children(arguments)
        if kind == "optional":
            return self.convert_to_type(
                self.evaluate(default[0], {}) if value is None and default else value, inner
            )
        if value is None:
            return None
        if kind == "object":
            types = {
                self._evaluate_key(key, {}): expression
                for key, expression in map(children, children(children(inner)[0]))
            }
            return {
                key: self.convert_to_type(value.get(key), item_type)
                for key, item_type in types.items()
            }
        if kind == "tuple":
            return list(
                map(self.convert_to_type, value, children(children(inner)[0]), strict=False)
            )
        elements = functions.unify_element_types(
            {key: self.convert_to_type(item, inner) for key, item in get_collection_items(value)}
        )
        if kind == "map":
            return elements
        return to_set(list(elements.values())) if kind == "set" else list(elements.values())

    def _evaluate(self, node: Node, scope: Scope) -> Any:
        self.budget.spend(1)
        while node.data in {"expr_term", "interpolation", "braces_index", "object_elem_key"}:
            (node,) = children(node)
        try:
            return self._evaluate_by_node_type(node, children(node), scope)
        except Unresolved as error:
            causes = [str(error)]
            if node.data in _COMBINING and is_settable(causes[0]):
                causes += self._iter_missing_references(node, scope)
            return Unknown(", ".join(dict.fromkeys(", ".join(causes).split(", "))))

    def _iter_missing_references(self, node: Node, scope: Scope) -> Iterator[str]:
        """Yield the unknown references in an expression, whose evaluation stops at the first."""
        for part in children(node):
            self.budget.spend(1)
            if part.data in {"get_attr_expr_term", "index_expr_term"}:
                value = self.evaluate(part, scope)
                if isinstance(value, Unknown):
                    names = [name for name, _ in PLACEHOLDER.findall(value.text or "")]
                    yield from filter(is_settable, names or [value.cause])
            elif not part.data.startswith("for_"):  # Its variables are not in this scope.
                yield from self._iter_missing_references(part, scope)

    def _evaluate_by_node_type(self, node: Node, parts: list[Node], scope: Scope) -> Any:
        match node.data:
            case "int_lit" | "float_lit":
                return to_number(source_text(node))
            case "literal_value":
                return json.loads(source_text(node))
            case "identifier":
                name = source_text(node)
                return scope[name] if name in scope else self._root(name)
            case "string":
                values = [self._evaluate_string_part(part, scope) for part in parts]
                # "${x}" alone keeps the type of x.
                return values[0] if len(values) == 1 else self._join_strings(values)
            case "heredoc_template" | "heredoc_template_trim":
                return self._join_strings(list(self._iter_heredoc_parts(source_text(node), scope)))
            case "tuple":
                return [self._evaluate(part, scope) for part in parts]
            case "object":
                return {
                    self._evaluate_key(key, scope): self._evaluate(value, scope)
                    for key, value in map(children, parts)
                }
            case "conditional":
                condition, chosen, other = parts
                if not to_bool(self._evaluate(condition, scope)):
                    chosen, other = other, chosen
                value = self._evaluate(chosen, scope)
                if isinstance(value, int | float) and isinstance(self.evaluate(other, scope), str):
                    return to_string(value)  # both branches have one type
                return value
            case "unary_op":
                value = self._evaluate(parts[0], scope)
                return not to_bool(value) if "NOT" in get_token_types(node) else -to_number(value)
            case "binary_op":
                symbol, right = children(parts[1])
                return self._evaluate_binary_operator(
                    get_token_types(symbol)[0], parts[0], right, scope
                )
            case "get_attr_expr_term" | "index_expr_term":
                return self._follow_attribute_path(
                    self._evaluate(parts[0], scope), parts[1:], scope
                )
            case "full_splat_expr_term" | "attr_splat_expr_term":
                return self._evaluate_splat(
                    require_known(self._evaluate(parts[0], scope)), parts[1], scope
                )
            case "function_call":
                return self._evaluate_function_call(parts, scope)
            case "for_tuple_expr":
                return [
                    self._evaluate(parts[1], inner)
                    for inner in self._iter_loop_scopes(parts, scope)
                ]
            case "for_object_expr":
                return self._evaluate_object_comprehension(
                    parts, scope, grouped="ELLIPSIS" in get_token_types(node)
                )
        raise Unresolved(f"the expression {source_text(node)[:60]}")

    def _evaluate_key(self, node: Node, scope: Scope) -> str:
        return as_identifier(node) or to_string(self._evaluate(node, scope))

    def _join_strings(self, values: list[Any]) -> str | Unknown:
        result = concatenate(values)
        self.budget.spend_for_size(result)
        return result

    def _evaluate_string_part(self, part: Node, scope: Scope) -> Any:
        if nested := children(part):
            if nested[0].data != "interpolation":
                raise Unresolved(_DIRECTIVE)
            return self._evaluate(nested[0], scope)
        text = source_text(part)
        self.budget.spend_for_size(text)
        if get_token_types(part) != ["STRING_CHARS"]:  # $${…} or %%{…}
            text = text[1:]
            if _TEMPLATE_START.search(text, 1):
                raise Unresolved("an interpolation inside $${ … }")
        return _ESCAPE.sub(lambda match: _ESCAPED.get(match[1]) or chr(int(match[1][1:], 16)), text)

    def _iter_heredoc_parts(self, source: str, scope: Scope) -> Iterator[Any]:
        """Yield a heredoc's literal text and evaluated interpolations, in order."""
        self.budget.spend_for_size(source)
        lines = source.split("\n")[1:-2]
        if source.startswith("<<-"):
            indent = min(
                (len(line) - len(line.lstrip()) for line in lines if line.strip()), default=0
            )
            lines = [line[indent:] if line.strip() else line for line in lines]
        text, position = "".join(f"{line}\n" for line in lines), 0
        while start := _TEMPLATE_START.search(text, position):
            yield text[position : start.start()]
            position = start.end()
            if start[0] == "%{":
                raise Unresolved(_DIRECTIVE)
            if start[0] != "${":
                yield start[0][1:]
                continue
            node = None
            while node is None:  # it ends at the first brace that completes an expression
                position = text.find("}", position) + 1
                if not position:
                    raise Unresolved("an interpolation in a heredoc")
                self.budget.spend(position - start.start())
                node = parse_expression(text[start.end() : position - 1])
            yield self._evaluate(node, scope)
        yield text[position:]

    def _evaluate_binary_operator(
        self, symbol: str, first: Node, second: Node, scope: Scope
    ) -> Any:
        left = self._evaluate(first, scope)
        if symbol == "DOUBLE_AMP":
            return to_bool(left) and to_bool(self._evaluate(second, scope))
        if symbol == "DOUBLE_PIPE":
            return to_bool(left) or to_bool(self._evaluate(second, scope))
        right = self._evaluate(second, scope)
        if symbol in {"DOUBLE_EQ", "NEQ"}:
            return functions.values_equal(left, right) == (symbol == "DOUBLE_EQ")
        try:
            result = _NUMERIC_OPERATORS[symbol](
                *(Decimal(str(to_number(operand))) for operand in (left, right))
            )
        except ArithmeticError:
            raise Unresolved("a division without a result") from None
        return result if isinstance(result, bool) else to_number(str(result))

    def _follow_attribute_path(self, value: Any, steps: list[Node], scope: Scope) -> Any:
        for step in steps:
            self.budget.spend(1)
            if step.data == "braces_index":
                key = require_known(self._evaluate(step, scope))
                name, suffix = to_string(key), f"[{json.dumps(key)}]"
            else:
                suffix = source_text(step)
                name = suffix[1:]
            if isinstance(value, Namespace):
                value = value.get(name)
            elif isinstance(value, Unknown) and value == Unknown.for_reference(value.cause):
                value = self.resolve_missing_ref(value.cause + suffix)
                self.budget.spend_for_size(value)
            elif isinstance(require_known(value), dict) and name in value:
                value = value[name]
            elif isinstance(value, list) and name.isdecimal() and to_number(name) < len(value):
                value = value[int(name)]
            else:
                raise EvaluationError(f"the missing key {name[:60]!r}")
        return value

    def _evaluate_splat(self, value: Any, splat: Node, scope: Scope) -> Any:
        steps = children(splat)
        end = len(steps)
        if splat.data == "attr_splat":  # in a.*.b[0], the index applies to the resulting list
            end = next((at for at, step in enumerate(steps) if step.data == "braces_index"), end)
        values = value if isinstance(value, list) else [] if value is None else [value]
        self.budget.spend(len(values))
        return self._follow_attribute_path(
            [self._follow_attribute_path(item, steps[:end], scope) for item in values],
            steps[end:],
            scope,
        )

    def _evaluate_function_call(self, parts: list[Node], scope: Scope) -> Any:
        name = "::".join(source_text(part) for part in parts if part.data == "identifier")
        nodes = children(parts[-1])
        if name in {"try", "can"}:
            for node in nodes:
                try:
                    value = self._evaluate(node, scope)
                except EvaluationError:
                    continue
                if name == "try":
                    return value
                require_known(value)
                return True
            if name == "can":
                return False
            raise EvaluationError("try() without a valid argument")
        arguments = [self._evaluate(node, scope) for node in nodes]
        if "ELLIPSIS" in get_token_types(parts[-1]):
            arguments[-1:] = [value for _, value in get_collection_items(arguments[-1])]
        return functions.call_function(name, arguments, self.budget)

    def _iter_loop_scopes(self, parts: list[Node], scope: Scope) -> Iterator[Scope]:
        """Yield the variables of each ``for`` iteration that satisfies the ``if`` clause."""
        *variables, collection = children(parts[0])
        names = [source_text(variable) for variable in variables]
        conditions = children(parts[-1]) if parts[-1].data == "for_cond" else []
        pairs = get_collection_items(self._evaluate(collection, scope))
        self.budget.spend(len(pairs))
        for pair in pairs:
            inner = {**scope, **dict(zip(names, pair[-len(names) :], strict=True))}
            if all(to_bool(self._evaluate(condition, inner)) for condition in conditions):
                yield inner

    def _evaluate_object_comprehension(
        self, parts: list[Node], scope: Scope, *, grouped: bool
    ) -> dict[str, Any]:
        result: dict[str, Any] = {}
        for inner in self._iter_loop_scopes(parts, scope):
            key, value = to_string(self._evaluate(parts[1], inner)), self._evaluate(parts[2], inner)
            if grouped:
                result.setdefault(key, []).append(value)
            elif key in result:
                raise EvaluationError(f"the duplicate key {key[:60]!r}")
            else:
                result[key] = value
        return result
