"""Raising the process's limit on open files, which also limits its network connections."""

import sys

MAX_OPEN_FILES = 65_536
"""Ample for Tocsin; an unlimited value slows some programs down."""


def raise_open_file_limit() -> int:
    """Raise the open file limit as far as permitted, and return the new limit.

    The usual default of 1,024 only protects programs that use ``select``.
    """
    if sys.platform == "win32":
        return MAX_OPEN_FILES
    import resource

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY:
        return MAX_OPEN_FILES
    target = MAX_OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, MAX_OPEN_FILES)
    if soft < target:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (target, hard))
        except (OSError, ValueError):  # a container that forbids it
            return soft
        return target
    return soft
