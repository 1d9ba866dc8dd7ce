"""Returns freed memory to the operating system, which the C library does not do by itself."""

import ctypes
from collections.abc import Callable


def _load_malloc_trim() -> Callable[[int], int] | None:
    """Return glibc's ``malloc_trim``, if available."""
    try:
        return ctypes.CDLL(None).malloc_trim
    except AttributeError, OSError, TypeError:
        return None


_trim = _load_malloc_trim()


def release_memory() -> None:
    """Return free heap memory to the operating system."""
    if _trim is not None:
        _trim(0)
