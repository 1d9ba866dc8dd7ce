"""Conversion of healthchecks.io check definitions to monitor fields."""

import re
import unicodedata
from dataclasses import dataclass
from typing import Any, Final

from tocsin.domain.errors import InvalidInput
from tocsin.domain.monitors.model import MonitorSpec, UnmatchedPolicy
from tocsin.services.monitors.definitions import day_fields

DEFAULT_TIMEOUT: Final = 86_400
DEFAULT_GRACE: Final = 3_600
MIN_SECONDS: Final = 60
MAX_SECONDS: Final = 31_536_000
"""Seconds of a timeout and of a grace, as documented."""

UNIQUE: Final = ("name", "slug", "tags", "timeout", "grace")
KEYWORDS: Final = {f"{kind}_kw": f"{kind}_keywords" for kind in ("start", "success", "failure")}
"""The monitor's field for each keyword field of a check."""
EMAIL_FILTERS: Final = {
    "subject": "",
    "subject_fail": "",
    "filter_subject": False,
    "filter_body": False,
}
"""Fields about pings by email, with the only value that each may have."""
_TEXTS: Final = {
    "name": 100,
    "slug": 100,
    "tags": 500,
    "desc": 2_000,
    "schedule": 100,
    "tz": 100,
    "channels": 10_000,
    **dict.fromkeys(KEYWORDS, 200),
}
"""The longest text of each field, in characters."""
_ZONE = re.compile(r"[A-Z][A-Za-z]+/[A-Z]\S*")
_SLUG = re.compile(r"[a-z0-9_-]*")


@dataclass(frozen=True, kw_only=True, slots=True)
class CheckSpec:
    """The fields of a healthchecks.io check request; omitted fields are ``None``."""

    name: str | None = None
    slug: str | None = None
    tags: str | None = None
    desc: str | None = None
    timeout: int | None = None
    """Seconds, as is ``grace``."""
    grace: int | None = None
    schedule: str | None = None
    tz: str | None = None
    manual_resume: bool | None = None
    methods: str | None = None
    channels: str | None = None
    start_kw: str | None = None
    success_kw: str | None = None
    failure_kw: str | None = None
    filter_http_body: bool | None = None
    filter_default_fail: bool | None = None
    unique: tuple[str, ...] = ()

    @property
    def has_unique_values(self) -> bool:
        """Whether the request has a value for each field that ``unique`` names."""
        return all(getattr(self, field) is not None for field in self.unique)


DEFAULT_CHECK: Final = CheckSpec(timeout=DEFAULT_TIMEOUT, grace=DEFAULT_GRACE)


def read_check(data: object) -> CheckSpec:
    """Parse a healthchecks.io check; raises ``InvalidInput`` for the first invalid field.

    Null and unknown fields are ignored, because clients send whole responses back.
    """
    if not isinstance(data, dict):
        raise InvalidInput.of("", "is not an object", "type")
    fields = {name: value for name, value in data.items() if value is not None}
    texts = {name: _read_text(fields, name, max_length) for name, max_length in _TEXTS.items()}
    if texts["slug"] is not None and _SLUG.fullmatch(texts["slug"]) is None:
        raise InvalidInput.of("slug", "does not match pattern", "pattern")
    for name, off in EMAIL_FILTERS.items():
        if fields.get(name, off) != off:
            message = "is not supported: there are no pings by email; use filter_http_body"
            raise InvalidInput.of(name, message)
    methods = fields.get("methods")
    if methods not in (None, "", "POST"):
        raise InvalidInput.of("methods", "has unexpected value", "not_one_of")
    unique = fields.get("unique", [])
    if not isinstance(unique, list):
        raise InvalidInput.of("unique", "is not an array", "type")
    if any(field not in UNIQUE for field in unique):
        raise InvalidInput.of("an item in 'unique'", "has unexpected value", "not_one_of")
    return CheckSpec(
        **texts,
        timeout=_read_seconds(fields, "timeout"),
        grace=_read_seconds(fields, "grace"),
        manual_resume=_read_boolean(fields, "manual_resume"),
        filter_http_body=_read_boolean(fields, "filter_http_body"),
        filter_default_fail=_read_boolean(fields, "filter_default_fail"),
        methods=methods,
        unique=tuple(unique),
    )


def monitor_fields(spec: CheckSpec, before: MonitorSpec | None = None) -> dict[str, Any]:
    """Convert a healthchecks.io check to monitor fields, except channels.

    For an update, ``before`` is the monitor's current definition.
    """
    before = before or MonitorSpec()
    fields = _keyword_fields(spec, before)
    if spec.name is not None:
        fields["title"] = spec.name
    if spec.slug:
        fields["slug"] = spec.slug
    if spec.tags is not None:
        fields["tags"] = list(dict.fromkeys(map(to_monitor_tag, spec.tags.split())))
    if spec.desc is not None:
        fields["description"] = spec.desc
    if schedule := _schedule_fields(spec, before):
        fields["schedule"] = schedule
    if spec.grace is not None:
        # In healthchecks.io the grace also limits a run.
        fields["grace"] = fields["longest_run"] = f"{spec.grace}s"
    if spec.manual_resume is not None:
        fields["resume_on_report"] = not spec.manual_resume
    if spec.methods is not None:
        fields["post_only"] = spec.methods == "POST"
    return fields


def _schedule_fields(spec: CheckSpec, before: MonitorSpec) -> dict[str, Any]:
    current = {} if before.schedule is None else before.schedule.to_json()
    zone = spec.tz or current.get("timezone")
    if text := (spec.schedule or "").strip():
        words = text.split()
        days = day_fields(before.schedule)
        if text.startswith("@") or (len(words) >= 5 and "\n" not in text):
            return {"cron": text, "timezone": zone or "UTC", **days}
        names_zone = len(words) > 1 and (words[-1] == "UTC" or _ZONE.fullmatch(words[-1]))
        timezone = words[-1] if names_zone else zone or "UTC"
        return {"oncalendar": text, "timezone": timezone, **days}
    if spec.timeout is not None:
        return {"every": f"{spec.timeout}s", **({"timezone": zone} if zone else {})}
    return {**current, "timezone": spec.tz} if spec.tz else {}


def _keyword_fields(spec: CheckSpec, before: MonitorSpec) -> dict[str, Any]:
    """Convert the success and failure keywords of a healthchecks.io check to monitor fields."""
    fields: dict[str, Any] = {
        field: [word.strip() for word in text.split(",") if word.strip()]
        for name, field in KEYWORDS.items()
        if (text := getattr(spec, name)) is not None and (text or getattr(before, field))
    }
    was = before.has_keyword_filters, before.unmatched_policy is UnmatchedPolicy.FAIL
    on = was[0] if spec.filter_http_body is None else spec.filter_http_body
    fail = was[1] if spec.filter_default_fail is None else spec.filter_default_fail
    # The default of `unmatched` depends on the success keywords, so their change must not move it.
    default_moves = "success_keywords" in fields and before.unmatched is None
    if (on, fail) != was or default_moves or (fields and not on):
        fields |= {"ignore_keywords": not on, "unmatched": "fail" if fail else "ignore"}
    return fields


def to_monitor_tag(tag: str) -> str:
    """Escape the commas in a check's tag, which a monitor's tag cannot contain."""
    return tag.replace(",", "%2C")


def to_check_tag(tag: str) -> str:
    """Convert a monitor's tag to a healthchecks.io tag by unescaping commas."""
    return tag.replace("%2C", ",")


def slugify(name: str) -> str:
    """Convert a name to a slug of lower-case ASCII letters, digits, ``_`` and ``-``."""
    plain = unicodedata.normalize("NFKD", name).encode("ascii", "ignore").decode().lower()
    return re.sub(r"[-\s]+", "-", re.sub(r"[^\w\s-]", "", plain)).strip("-_")


def _read_text(fields: dict[str, Any], name: str, max_length: int) -> str | None:
    value = fields.get(name)
    if value is None:
        return None
    if not isinstance(value, str):
        raise InvalidInput.of(name, "is not a string", "type")
    if len(value) > max_length:
        raise InvalidInput.of(name, "is too long", "too_long")
    return value


def _read_boolean(fields: dict[str, Any], name: str) -> bool | None:
    value = fields.get(name)
    if value is not None and not isinstance(value, bool):
        raise InvalidInput.of(name, "is not a boolean", "type")
    return value


def _read_seconds(fields: dict[str, Any], name: str) -> int | None:
    value = fields.get(name)
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int | float) or value != value // 1:
        raise InvalidInput.of(name, "is not a number", "type")
    if not MIN_SECONDS <= value <= MAX_SECONDS:
        size = "small" if value < MIN_SECONDS else "large"
        raise InvalidInput.of(name, f"is too {size}", "out_of_range")
    return int(value)
