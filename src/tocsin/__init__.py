"""A job scheduler and cron monitor that calls URLs, runs commands and alerts you to failures.

This package exports ``Client``, ``AsyncClient`` and the other names of ``tocsin.client``. It also
exports ``Node``, ``scheduled`` and ``run_later``, which run Tocsin inside your program.
"""

# Names are loaded lazily, so that `tocsin exec` starts quickly, and declared in __init__.pyi.
_EMBEDDED = {
    "Node": "node",
    "scheduled": "declared",
    "run_later": "later",
    "APSCHEDULER_DEFAULTS": "defaults",
}


def __dir__() -> list[str]:
    from tocsin.client import __all__ as client_names

    return [*globals(), *_EMBEDDED, *client_names, "__version__"]


def __getattr__(name: str) -> object:
    import sys
    from importlib import import_module

    if sys.platform == "win32" and name == "Node":
        from tocsin.standalone.windows import USE_WSL

        raise ImportError(f"tocsin.Node {USE_WSL}")
    if module := _EMBEDDED.get(name):
        return getattr(import_module(f"tocsin.node.embedded.{module}"), name)
    client = import_module("tocsin.client")
    if name in client.__all__ or name == "__version__":
        return getattr(client, name)
    raise AttributeError(f"module 'tocsin' has no attribute {name!r}")
