"""Import the ``crons`` and ``schedules`` of a ``vercel.json``."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from tocsin.importers.errors import Untranslatable
from tocsin.importers.fields import (
    as_mapping,
    describe_unknown_fields,
    get_integer,
    get_mapping,
    get_text,
)
from tocsin.importers.formats import known_fields
from tocsin.importers.names import name_from_url
from tocsin.importers.results import ImportCollector

FIELD_NAMES = {
    "schedule": "schedule",
    "schedule.timezone": "timezone",
    "schedule.jitter": "jitter",
    "target.url": "path",
    "target.method": "requestMethod",
}
_NO_BEARER = (
    "Vercel sends CRON_SECRET as a bearer token; if the function checks it, import with --bearer "
    "CRON_SECRET"
)
_NO_METHOD = "it has no requestMethod, so the job sends POST; check that the route expects that"


def read_vercel(documents: Iterable[Any], collector: ImportCollector) -> None:
    """Import each schedule that requests a path as a job, and list the others as skipped."""
    collector.field_names = FIELD_NAMES
    documents = list(documents)
    crons = [entry for document in documents for entry in document.get("crons") or ()]
    for index, entry in enumerate(crons):
        with collector.skip_on_error(location := f"crons[{index}]"):
            _import_cron(as_mapping(entry), location, collector)
    for document in documents:
        with collector.skip_on_error("schedules"):
            for name, entry in get_mapping(document, "schedules").items():
                with collector.skip_on_error(location := f"schedules.{name}"):
                    _import_schedule(as_mapping(entry), str(name), location, collector)
        for location in _find_other_schedules(document):
            collector.skip(location, "only `crons` and `schedules` are imported")


def _import_cron(entry: Mapping[str, Any], location: str, collector: ImportCollector) -> None:
    target = _convert_request(entry, "GET", collector)
    collector.add_job(
        location,
        name_from_url(target["url"]),
        "" if collector.options.bearer else _NO_BEARER,
        describe_unknown_fields(entry, known_fields.VERCEL_CRON),
        schedule={"cron": get_text(entry, "schedule"), "timezone": "UTC"},
        target=target,
        retry={"max_attempts": 1},
    )


def _import_schedule(
    entry: Mapping[str, Any], name: str, location: str, collector: ImportCollector
) -> None:
    if "path" not in entry:
        raise Untranslatable("it has no path, and only Vercel can start a function or topic")
    schedule = {"cron": get_text(entry, "schedule"), "timezone": get_text(entry, "timezone", "UTC")}
    if minutes := get_integer(entry, "jitter", 0):
        schedule["jitter"] = f"{minutes}m"
    method = get_text(entry, "requestMethod")
    collector.add_job(
        location,
        name,
        "" if collector.options.bearer else _NO_BEARER,
        "" if method else _NO_METHOD,
        describe_unknown_fields(entry, known_fields.VERCEL_SCHEDULE),
        schedule=schedule,
        target=_convert_request(entry, method or "POST", collector),
        retry={"max_attempts": 1},
    )


def _convert_request(
    entry: Mapping[str, Any], method: str, collector: ImportCollector
) -> dict[str, str]:
    path = get_text(entry, "path")
    if not path.startswith("/"):
        raise Untranslatable("path is missing, or does not begin with /")
    return {"url": f"{collector.options.base}{path}", "method": method, "timeout": "15m"}


def _find_other_schedules(document: Mapping[str, Any]) -> Iterator[str]:
    """Yield the location of each entry with a schedule in the other sections of the file."""
    for key, section in document.items():
        if key in {"crons", "schedules"} or not isinstance(section, dict | list):
            continue
        for name, entry in section.items() if isinstance(section, dict) else enumerate(section):
            if isinstance(entry, dict) and entry.keys() & {"schedule", "schedules", "crons"}:
                yield f"{key}.{name}"
