"""Imports of libraries without the parts that the ``tocsin`` program never uses.

Only its entry points do this: a program that embeds a node or a client may need those parts.
"""

import sys
from importlib import import_module

_UNUSED_MODULES = (
    "pydantic.v1",  # FastAPI loads it only to reject its models.
    "pygments",  # Alembic loads it through Mako, which highlights error pages with it.
)
"""Optional modules that libraries would load later, and that a server process never needs."""


def import_lean_libraries() -> None:
    """Import structlog and FastAPI without their unused parts, and block ``_UNUSED_MODULES``."""
    _block_imports(*_UNUSED_MODULES)
    _import_structlog_without_extras()
    _import_fastapi_without_validators()


def block_httpx_command_line() -> None:
    """Keep httpx from loading its own command line, with Click, Pygments and much of Rich.

    It does so whenever they are installed, and has no setting against it.
    """
    _block_imports("httpx._main")


def _block_imports(*names: str) -> list[str]:
    """Make the modules that are not loaded yet raise ``ImportError``, and return their names."""
    blocked = [name for name in names if name not in sys.modules]
    for name in blocked:
        sys.modules[name] = None  # type: ignore[assignment]
    return blocked


def _import_structlog_without_extras() -> None:
    """Structlog loads Rich and greenlet if it can, for features that Tocsin does not use."""
    blocked = _block_imports("rich", "greenlet")
    try:
        import_module("structlog")
    finally:
        for name in blocked:
            del sys.modules[name]


def _import_fastapi_without_validators() -> None:
    """FastAPI's models of an OpenAPI document get their validators at their first use."""
    from pydantic import BaseModel

    import_module("tocsin.node")  # It must precede FastAPI.
    BaseModel.model_config["defer_build"] = True
    try:
        import_module("fastapi")
    finally:
        del BaseModel.model_config["defer_build"]
