"""A client for Tocsin, a scheduler of HTTP calls and a monitor for cron jobs.

This package is also distributed separately as ``tocsin_client``, so it imports no server code and
uses relative imports.
"""

# Names are loaded lazily, and declared in __init__.pyi.
__all__ = [
    "AsyncClient",
    "Attempt",
    "AttentionItem",
    "Backfill",
    "BackfillPreview",
    "BadSignature",
    "Calendar",
    "ChainProgress",
    "Client",
    "Conflict",
    "DeferredRun",
    "Entry",
    "Event",
    "Execution",
    "FieldError",
    "Forbidden",
    "Incident",
    "IncidentEvent",
    "Invalid",
    "Job",
    "JobsRefused",
    "Monitor",
    "NotFound",
    "Period",
    "PeriodCounts",
    "PeriodGrid",
    "PeriodReport",
    "Pool",
    "Received",
    "Refused",
    "Repair",
    "Repeated",
    "ReportRow",
    "Seen",
    "Skipped",
    "TocsinError",
    "TryLater",
    "Unauthorized",
    "Unreachable",
    "literal",
    "monitored",
    "verify",
    "watch",
]


def __dir__() -> list[str]:
    return [*globals(), *__all__, "__version__"]


def __getattr__(name: str) -> object:
    # Lightest modules first, so that receivers load neither httpx nor asyncio.
    from importlib import import_module

    if name == "__version__":
        return import_module("importlib.metadata").version(__name__.partition(".")[0])
    if name in __all__:
        light = ("errors", "models", "receive", "period_models", "skipped", "definitions")
        heavy = ("deferred", "_sync.client", "reporting", "sources", "_async.client")
        for submodule in (*light, *heavy):
            module = import_module(f".{submodule}", __name__)
            if hasattr(module, name):
                return getattr(module, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
