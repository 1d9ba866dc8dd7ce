"""The memory that definitions take."""


def decoded_size(json: str | bytes) -> int:
    """Return roughly how much memory JSON takes once it is decoded."""
    if isinstance(json, bytes):
        json = json.decode("latin-1")
    return len(json) + 64 * (json.count("[") + json.count("{"))
