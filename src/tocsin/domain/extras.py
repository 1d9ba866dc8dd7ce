"""Checks that optional dependencies are installed."""

import shlex
import shutil
import sys
from functools import cache
from importlib.util import find_spec

from tocsin.domain.errors import TocsinError


class MissingExtra(TocsinError):
    """A feature needs an extra that is not installed."""

    code = "missing_extra"


def is_installed(module: str) -> bool:
    """Whether a module can be found. The module itself is not imported."""
    try:
        return find_spec(module) is not None
    except ImportError:  # Its parent package is missing.
        return False


def require_extra(extra: str, module: str) -> None:
    """Raise `MissingExtra` unless a module is installed."""
    if not is_installed(module):
        raise MissingExtra(describe_missing(extra, module))


def describe_missing(extra: str, module: str) -> str:
    """Return the message for a missing module, with the command that installs its extra."""
    return (
        f"{module} is not installed; to add the {extra} extra, run on the server: "
        f"{install_command(extra)}"
    )


def install_command(extra: str) -> str:
    """Return the shell command that installs an extra's libraries into the running environment.

    It never names Tocsin itself: Tocsin is on no package index, so anyone could publish a package
    under that name.
    """
    python, libraries = shlex.quote(sys.executable), shlex.join(_requirements(extra))
    with_pip = f"{python} -m pip install {libraries}"
    if is_installed("pip"):
        return with_pip
    # The environments that uv creates have no pip, and that uv may not be on the PATH.
    uv = shutil.which("uv")
    if uv is None and is_installed("ensurepip"):
        return f"{python} -m ensurepip && {with_pip}"
    return f"{shlex.quote(uv or 'uv')} pip install --python {python} {libraries}"


@cache
def _requirements(extra: str) -> tuple[str, ...]:
    from importlib.metadata import requires  # slow to import, and needed only for this error

    entries = (entry.partition(";") for entry in requires("tocsin") or ())
    return tuple(
        requirement.strip()
        for requirement, _, marker in entries
        if f"extra == '{extra}'" in marker.replace('"', "'")
    )
