"""Imports of libraries without the parts that a server process never uses.

Only ``tocsin serve`` does this: a program that embeds a node may need those parts.
"""

import sys
from importlib import import_module


def import_lean_libraries() -> None:
    """Import structlog and FastAPI, with about 7 MB less than a plain import takes."""
    _import_structlog_without_rich()
    _import_fastapi_without_validators()


def _import_structlog_without_rich() -> None:
    """Structlog loads Rich if it can, for a console renderer that Tocsin does not use."""
    if "rich" in sys.modules:
        return
    sys.modules["rich"] = None  # type: ignore[assignment]
    try:
        import_module("structlog")
    finally:
        del sys.modules["rich"]


def _import_fastapi_without_validators() -> None:
    """FastAPI's models of an OpenAPI document get their validators at their first use."""
    from pydantic import BaseModel

    import_module("tocsin.node")  # It must precede FastAPI.
    BaseModel.model_config["defer_build"] = True
    try:
        import_module("fastapi")
    finally:
        del BaseModel.model_config["defer_build"]
