"""Serializing JSON as text."""

import json
from typing import Any

import orjson


def json_text(value: Any) -> str:
    """Serialize a value to JSON text that every database can store.

    Falls back to the standard library for integers beyond 64 bits and lone surrogates, which are
    legal JSON but which orjson rejects.
    """
    try:
        return orjson.dumps(value).decode()
    except TypeError:
        return json.dumps(value, separators=(",", ":"))
