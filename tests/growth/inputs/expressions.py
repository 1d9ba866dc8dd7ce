"""Finds the regular expressions in Tocsin's source, and the methods that they are used with."""

import ast
import importlib
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import tocsin

SOURCE = Path(tocsin.__file__).parent

UI = SOURCE.parents[1] / "ui" / "src"

_LITERAL = re.compile(
    r"(?:[=(,:!&|?\[]|=>|return)\s*/((?![*/>])(?:\[(?:[^\]\\\n]|\\.)*\]|[^/\[\\\n]|\\.)+)/([a-z]*)(?=[.,;)\]\s])"
)
_SPELLINGS = ((r"\(\?<(?=\w)", "(?P<"), (r"\\p\{\w+\}", r"\\w"), (r"\[\^\]", r"[\\s\\S]"))

METHODS = {
    "match": "match",
    "fullmatch": "fullmatch",
    "search": "search",
    **dict.fromkeys(("findall", "finditer", "split", "sub", "subn"), "findall"),
}
"""For each way to use an expression, the method that does the same matching."""

_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
_FLAGS_POSITION = {"compile": 1, "split": 3, "sub": 4, "subn": 4}


@dataclass(frozen=True)
class Expression:
    place: str
    pattern: re.Pattern
    method: str


@dataclass
class Inventory:
    expressions: list[Expression]
    built_at_runtime: set[str]
    """The modules with a function that builds an expression from a local variable."""


def find_expressions() -> Inventory:
    trees = {
        ".".join(("tocsin", *path.relative_to(SOURCE).with_suffix("").parts)): ast.parse(text)
        for path in sorted(SOURCE.rglob("*.py"))
        if re.search(
            r"import re\b|\b[A-Z_]{3,}\.(?:search|find|s[up]|match|full)", text := path.read_text()
        )
    }
    modules = {name: vars(importlib.import_module(name)) for name in trees}
    used = defaultdict(set)
    for name, tree in trees.items():
        for pattern, method in _list_uses(tree, modules[name]):
            used[pattern].add(method)

    inventory = Inventory([], set())
    for name, tree in trees.items():
        for call in filter(_is_call_of_re, ast.walk(tree)):
            function = call.func.attr
            flags = [keyword.value for keyword in call.keywords if keyword.arg == "flags"]
            flags += call.args[_FLAGS_POSITION.get(function, 2) :]
            try:
                pattern = re.compile(
                    *(_evaluate(node, modules[name]) for node in (call.args[0], *flags))
                )
            except NameError:
                if _is_in_function(call, tree):
                    inventory.built_at_runtime.add(name)
                else:
                    found = dict.fromkeys(
                        _list_compiled(
                            [value for key, value in modules[name].items() if key != "__builtins__"]
                        )
                    )
                    inventory.expressions += [
                        Expression(name, pattern, "findall")
                        for pattern in found
                        if not used[pattern]
                    ]
                continue
            # One that is passed around may be used in any way; searching costs the most.
            methods = {METHODS[function]} if function in METHODS else used[pattern] or {"findall"}
            inventory.expressions += [
                Expression(f"{name}:{call.lineno}", pattern, method) for method in sorted(methods)
            ]
    return inventory


def find_browser_expressions() -> list[Expression]:
    """Return the literals of the web UI. Browsers backtrack as Python does."""
    found = []
    for path in sorted(UI.rglob("*.ts*")):
        if ".test." not in path.name:
            for source, letters in _LITERAL.findall(path.read_text()):
                for theirs, ours in _SPELLINGS:
                    source = re.sub(theirs, ours, source)  # noqa: PLW2901
                flags = sum(re.RegexFlag[letter.upper()] for letter in letters if letter in "ims")
                found.append(Expression(path.name, re.compile(source, flags), "findall"))
    return found


def _is_in_function(call: ast.Call, tree: ast.Module) -> bool:
    return any(call in ast.walk(node) for node in ast.walk(tree) if isinstance(node, _FUNCTIONS))


def _is_call_of_re(node: ast.AST) -> bool:
    match node:
        case ast.Call(func=ast.Attribute(value=ast.Name(id="re"), attr=function)):
            return function == "compile" or function in METHODS
    return False


def _list_compiled(value: object) -> Iterator[re.Pattern]:
    """Yield the expressions in a module's tables."""
    if isinstance(value, re.Pattern):
        yield value
    elif isinstance(value, list | tuple | dict):
        for item in (*value, *value.values()) if isinstance(value, dict) else value:
            yield from _list_compiled(item)


def _evaluate(node: ast.expr, names: dict) -> object:
    return eval(compile(ast.Expression(node), "<source>", "eval"), dict(names))


def _list_uses(tree: ast.Module, names: dict) -> Iterator[tuple[re.Pattern, str]]:
    for parent in ast.walk(tree):
        for node in ast.iter_child_nodes(parent):
            if not (isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)):
                continue
            if isinstance(pattern := names.get(node.id), re.Pattern):
                if not isinstance(parent, ast.Attribute):
                    yield pattern, "findall"
                elif parent.attr in METHODS:
                    yield pattern, METHODS[parent.attr]
