"""The strings, lists and objects of a request, and the ways in which each can grow."""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from tests.growth.inputs.stretching import NUMBER, Stretch, stretch

Path = tuple[str | int, ...]

_HERE = "\ue001"
ANY_TEXT = [
    Stretch("{{", " ", "x"),
    Stretch("", "{{ job_id }}"),
    Stretch("", "a"),
    Stretch("1", " ", "x"),
    *(Stretch("", piece, "!") for piece in ("0", "a.", "a,", "é\n", "%41", "{{{{", "://a:", "*[")),
]
"""What any string is filled with. CI tries the first four."""


@dataclass(frozen=True)
class Place:
    name: str
    """The component and its field, which are the same in every operation that has them."""
    path: Path
    schema: dict
    value: object
    """What the sample has there, if anything."""


@dataclass(frozen=True)
class Shape:
    """One way to grow: ``make`` returns JSON text for a size of up to ``limit``."""

    label: str
    make: Callable[[int], str]
    limit: int


def list_places(
    document: dict, schema: dict, value: object, name: str, path: Path = ()
) -> Iterator[Place]:
    """Yield every part that the schema describes or that the value has."""
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        schema = document["components"]["schemas"][name]
    if choices := schema.get("anyOf") or schema.get("oneOf"):
        for choice in choices:
            yield from list_places(document, choice, value, name, path)
        return
    kinds = {str: "string", list: "array", dict: "object"}
    kind = schema.get("type") or kinds.get(type(value), "object")
    if kind == "null":
        return
    if kinds.get(type(value)) != kind:
        value = None
    yield Place(f"{name} {kind}", path, schema | {"type": kind}, value)
    if kind == "array" and (value or "items" in schema):
        item = value[0] if value else None
        yield from list_places(document, schema.get("items", {}), item, f"{name}.0", (*path, 0))
    elif kind == "object":
        others = schema.get("additionalProperties")
        others = others if isinstance(others, dict) else {}
        fields = schema.get("properties") or dict.fromkeys(value or ("a" if others else ""), others)
        for key, field in fields.items():
            inner = (value or {}).get(key)
            yield from list_places(document, field, inner, f"{name}.{key}", (*path, key))


def put(body: object, path: Path, text: str) -> str:
    """Return a body as JSON, with other JSON text at a path."""

    def mark(value: object, path: Path) -> object:
        if not path:
            return _HERE
        if path[0] == 0:
            return [mark(value[0] if isinstance(value, list) and value else None, path[1:])]
        value = value if isinstance(value, dict) else {}
        return value | {path[0]: mark(value.get(path[0]), path[1:])}

    return json.dumps(mark(body, path)).replace(json.dumps(_HERE), text)


def list_text_shapes(place: Place) -> list[Stretch]:
    sample = place.value or next(iter(place.schema.get("examples", ())), "")
    return [*ANY_TEXT, *(stretch(sample) if isinstance(sample, str) else ())]


def list_shapes(place: Place) -> list[Shape]:
    """Return valid and nearly valid ways to grow, the most telling first."""
    schema = place.schema
    if schema["type"] in {"boolean", "integer", "number"}:
        return []
    if schema["type"] == "string":
        limit = min(schema.get("maxLength", 300_000), 300_000)
        return [
            Shape(str(text), lambda size, text=text: json.dumps(text(size)), limit)
            for text in list_text_shapes(place)
        ]
    nested = [
        Shape("nested objects", lambda depth: '{"a":' * depth + '"{{"' + "}" * depth, 1_000),
        Shape("nested lists", lambda depth: "[" * depth + "1" + "]" * depth, 1_000),
        Shape("deep, but allowed", lambda depth: '{"a":' * depth + "1" + "}" * depth, 240),
    ]
    if schema["type"] == "array":
        item = place.value[0] if place.value else "a"
        limit = min(schema.get("maxItems", 2_000), 2_000)
        return [
            Shape("different items", _repeat("[]", json.dumps(_numbered(item))), limit),
            Shape("equal items", _repeat("[]", json.dumps(item)), limit),
            nested[1],
            Shape("invalid items", _repeat("[]", "{}"), limit),
        ]
    member = json.dumps(next(iter((place.value or {}).values()), "a"))
    return [
        Shape(
            "members", _repeat("{}", f'"a{NUMBER}":{member}'), schema.get("maxProperties", 2_000)
        ),
        *nested,
        Shape("a long key", lambda size: f'{{"{"a" * size}":{member}}}', 300_000),
        Shape(
            "a long key above a long list with U+0000",
            lambda size: f'{{"{"a" * 4 * size}":[{"1," * size}"\\u0000"]}}',
            150_000,
        ),
    ]


def _numbered(item: object) -> object:
    if isinstance(item, dict):
        return item | {"name": f"a{NUMBER}"} if "name" in item else item
    return f"{item}{NUMBER}"


def _repeat(brackets: str, item: str) -> Callable[[int], str]:
    item = item.replace(json.dumps(NUMBER)[1:-1], NUMBER)
    return lambda count: (
        brackets[0] + ",".join(item.replace(NUMBER, str(n)) for n in range(count)) + brackets[1]
    )
