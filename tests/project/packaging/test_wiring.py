"""A part gets its callbacks in its constructor, so that a forgotten one cannot fail silently."""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

import tocsin

SOURCE = Path(tocsin.__file__).parent
WIRED = ("api", "cluster", "delivery", "engine", "node", "services", "store", "telemetry")


def find_placeholders(source: str) -> Iterator[str]:
    """Yield the attributes that start as a stand-in for a callback that is assigned later.

    A private attribute may be ``None``, because only its own class assigns it.
    """
    for owner in ast.parse(source).body:
        if not isinstance(owner, ast.ClassDef):
            continue
        # The fields of a dataclass or of a frozen struct are its constructor's parameters.
        is_frozen = any(keyword.arg == "frozen" for keyword in owner.keywords)
        statements = [] if owner.decorator_list or is_frozen else list(owner.body)
        for method in owner.body:
            if isinstance(method, ast.FunctionDef) and method.name == "__init__":
                statements += method.body
        for statement in statements:
            match statement:
                case ast.Assign(targets=[target], value=ast.Lambda(body=ast.Constant())):
                    yield f"{owner.name}: {ast.unparse(target)}"
                case ast.AnnAssign(target=target, annotation=annotation, value=value) if value:
                    name, text = ast.unparse(target), ast.unparse(value)
                    is_callback = ast.unparse(annotation).lstrip("'").startswith("Callable[")
                    is_private = name.removeprefix("self.").startswith("_")
                    if is_callback and _is_stand_in(value) and not (is_private and text == "None"):
                        yield f"{owner.name}: {name}"


def _is_stand_in(value: ast.expr) -> bool:
    is_type = isinstance(value, ast.Name) and value.id in {"bool", "float", "frozenset", "int"}
    return is_type or isinstance(value, ast.Lambda | ast.Constant)


def test_no_callback_has_a_stand_in_until_it_is_assigned() -> None:
    sources = {path: path.read_text() for name in WIRED for path in (SOURCE / name).rglob("*.py")}
    assert len(sources) > 100
    found = [
        f"{path.relative_to(SOURCE)}: {name}"
        for path, text in sources.items()
        if "Callable[" in text or "= lambda" in text
        for name in find_placeholders(text)
    ]
    assert not found, "pass these to the constructor, or let the later part add itself to Listeners"


@pytest.mark.parametrize(
    ("line", "is_found"),
    [
        ("self.on_work = lambda: None", True),
        ("self._flush: Callable[[], None] = lambda: None", True),
        ("self.align: Callable[[float], float] = float", True),
        ("self.on_lost: 'Callable[[], None] | None' = None", True),
        ("self.on_work: Callable[[], None] = on_work", False),
    ],
)
def test_a_stand_in_is_recognized(line: str, is_found: bool) -> None:
    source = f"class Part:\n  def __init__(self, on_work):\n    {line}"
    assert bool(list(find_placeholders(source))) is is_found
