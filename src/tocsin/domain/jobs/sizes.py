"""The memory that definitions take."""

LARGE_SIZE = 16_384
"""A definition or body with a greater ``decoded_size`` is not cached, and counts as a payload."""


def decoded_size(json: str | bytes) -> int:
    """Return roughly how much memory JSON takes once it is decoded."""
    if isinstance(json, bytes):
        json = json.decode("latin-1")
    return len(json) + 64 * (json.count("[") + json.count("{"))
