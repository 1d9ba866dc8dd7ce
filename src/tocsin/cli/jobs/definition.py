"""Conversion of command-line options to a job definition."""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields
from functools import partial
from typing import Any

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.number_options import parse_bounds
from tocsin.cli.common.times import load_zone, now_ms, parse_user_time
from tocsin.cli.files.scripts import read_script
from tocsin.cli.files.text_input import read_input
from tocsin.cli.jobs.parents import parse_parents
from tocsin.domain.duration import NoFixedLengthError, parse_duration
from tocsin.domain.instant import format_instant
from tocsin.domain.json_errors import RepeatedKey, explain_json_error, reject_repeated_keys
from tocsin.standalone.repeats import warn_about_repeats

OPTIONS = {
    "name": "NAME",
    "schedule.cron": "--cron",
    "schedule.oncalendar": "--oncalendar",
    "schedule.every": "--every",
    "schedule.at": "--at",
    "schedule.on_demand": "--on-demand",
    "schedule.timezone": "--timezone",
    "schedule.calendar": "--calendar",
    "schedule.when_closed": "--when-closed",
    "schedule.business_day": "--business-day",
    "schedule.repeat": "--repeat",
    "schedule.anchor": "--anchor",
    "schedule.starts_at": "--starts-at",
    "schedule.ends_at": "--ends-at",
    "schedule.jitter": "--jitter",
    "after": "--after",
    "wait": "--wait",
    "on_failure": "--on-failure",
    "target.url": "--url",
    "target.method": "--method",
    "target.headers": "--header",
    "target.body": "--body",
    "target.body_text": "--body-text",
    "target.body_base64": "--body-base64",
    "target.timeout": "--timeout",
    "target.redirects": "--redirects",
    "target.deferred.deadline": "--deferred",
    "target.deferred.heartbeat_timeout": "--heartbeat-timeout",
    "target.deferred.on_silence": "--on-silence",
    "target.auth.token": "--bearer",
    "target.auth.username": "--basic",
    "target.auth.password": "--basic",
    "target.auth": "--bearer or --basic",
    "target.credential": "--credential",
    "target.signing.secret": "--sign-with",
    "target.failure_keywords": "--failure-keyword",
    "target.success_keywords": "--success-keyword",
    "target.function": "--function",
    "target.log": "--log",
    "target.sqs": "--sqs",
    "target.message_group": "--message-group",
    "target.amqp": "--amqp",
    "target.exchange": "--exchange",
    "target.routing_key": "--routing-key",
    "target.command": "--command",
    "target.runner": "--runner",
    "target.all_runners": "--all-runners",
    "target.at_once": "--at-once",
    "target.same_runner": "--same-runner",
    "target.shell": "--shell",
    "target.args": "--arg",
    "target.env": "--env",
    "target.user": "--user",
    "target.directory": "--directory",
    "target.stdin": "--stdin",
    "target.exit_codes": "--exit-codes",
    "target.kill_after": "--kill-after",
    "target.keep_background": "--keep-background",
    "target.start_timeout": "--start-timeout",
    "target.heartbeat_timeout": "--heartbeat-timeout",
    "target.on_silence": "--on-silence",
    "preset": "--preset",
    "retry.max_attempts": "--max-attempts",
    "retry.initial": "--retry-initial",
    "retry.factor": "--retry-factor",
    "retry.max": "--retry-max",
    "retry.jitter": "--retry-jitter",
    "retry.on": "--retry-on",
    "misfire.policy": "--misfire",
    "misfire.grace": "--misfire-grace",
    "misfire.max": "--misfire-max",
    "overlap": "--overlap",
    "pool": "--pool",
    "delivery": "--delivery",
    "success": "--success",
    "retention": "--retention",
    "track": "--track",
    "success_retention": "--success-retention",
    "params": "--param",
    "description": "--description",
    "owner": "--owner",
    "links": "--link",
    "notify_output": "--notify-output",
    "expect": "--expect",
    "usual": "--usual",
    "outputs": "--output",
    "tags": "--tag",
    "metadata": "--metadata",
}
"""The option that sets each field. Used to build a definition, and to name options in errors."""

PRESETS = ("latest", "every", "never-twice")

HEARTBEAT_FIELDS = ("heartbeat_timeout", "on_silence")
"""Heartbeat fields, which a command target has directly and a URL target under ``deferred``."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ScheduleOptions:
    """The unparsed command-line options that define a schedule."""

    cron: str | None = None
    oncalendar: str | None = None
    every: str | None = None
    at: str | None = None
    timezone: str | None = None
    calendar: str | None = None
    when_closed: str | None = None
    business_day: int | None = None
    repeat: str | None = None
    anchor: str | None = None
    starts_at: str | None = None
    ends_at: str | None = None
    jitter: str | None = None

    @classmethod
    def from_options(cls, options: Mapping[str, Any]) -> ScheduleOptions:
        """Create the schedule options from all of a command's option values."""
        return cls(**{field.name: options[field.name] for field in fields(cls)})

    @property
    def has_schedule(self) -> bool:
        """Whether ``--cron``, ``--oncalendar``, ``--every`` or ``--at`` was given."""
        return any(kind is not None for kind in (self.cron, self.oncalendar, self.every, self.at))

    def to_json(self, *, as_patch: bool = False) -> dict[str, Any]:
        """Build the API's schedule object from the options.

        Raises ``CommandFailed`` unless exactly one of ``--cron``, ``--oncalendar``, ``--every`` and
        ``--at`` is set. A partial update (``as_patch``) may omit all four.
        """
        kinds = [
            ("--cron", self.cron),
            ("--oncalendar", self.oncalendar),
            ("--every", self.every),
            ("--at", self.at),
        ]
        options = [option for option, value in kinds if value is not None]
        if len(options) != 1 and (options or not as_patch):
            raise usage_error(
                f"{' and '.join(options)} exclude each other: a job has one schedule"
                if options
                else "missing schedule: use --cron, --every or --at"
            )
        return (
            without_none(
                {
                    "cron": self.cron,
                    "oncalendar": self.oncalendar,
                    "every": self.every,
                    "at": parse_time_option("--at", self.at, self.timezone),
                    "timezone": self.timezone,
                    "anchor": parse_time_option("--anchor", self.anchor, self.timezone),
                    "starts_at": parse_time_option("--starts-at", self.starts_at, self.timezone),
                    "ends_at": parse_time_option("--ends-at", self.ends_at, self.timezone),
                    "jitter": self.jitter,
                    "when_closed": self.when_closed,
                    "business_day": self.business_day,
                }
            )
            | self._removable_fields()
        )

    def _removable_fields(self) -> dict[str, Any]:
        found: dict[str, Any] = {}
        if self.calendar is not None:
            found["calendar"] = None if self.calendar == "none" else self.calendar
        if self.repeat is not None:
            found["repeat"] = None if self.repeat == "none" else _parse_repeat(self.repeat)
        return found


def _parse_repeat(text: str) -> dict[str, Any]:
    match = re.fullmatch(
        r"(\d{1,9}) ?(d|days?|w|weeks?),? from (\S+)", " ".join(text.lower().split())
    )
    if match is None:
        raise usage_error("--repeat: give days or weeks and a start, such as '2w from 2027-01-01'")
    return {"days" if match[2][0] == "d" else "weeks": int(match[1]), "from": match[3]}


def without_none(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of a mapping without its ``None`` values."""
    return {name: value for name, value in values.items() if value is not None}


def parse_time_option(option: str, text: str | None, timezone: str | None) -> str | None:
    """Convert a time option to RFC 3339."""
    if text is None:
        return None
    try:
        zone = load_zone(timezone)
    except ValueError as error:
        raise usage_error(f"--timezone: {error}") from None
    try:
        return format_instant(parse_user_time(text, now=now_ms(), zone=zone))
    except ValueError as error:
        raise usage_error(f"{option}: {error}") from None


def parse_pause_end(text: str | None) -> str | None:
    """Convert ``--until``, which is a time or a duration from now, to RFC 3339."""
    if text is not None and text[-1:].isalpha():  # A bare number could be a time of day.
        with suppress(ValueError):
            return format_instant(now_ms() + parse_duration(text))
    return parse_time_option("--until", text, None)


def parse_past_time_option(option: str, text: str | None) -> str | None:
    """Convert an option that is a time, or a duration before now, to RFC 3339."""
    if text is None:
        return None
    try:
        return format_instant(now_ms() - parse_duration(text))
    except NoFixedLengthError as error:
        raise usage_error(f"{option}: {error}") from None
    except ValueError:
        return parse_time_option(option, text, None)


def read_json_option(option: str, text: str) -> Any:
    """Parse an option's JSON value, given inline or as ``@FILE`` (``@-``: standard input)."""
    source = read_text_option(option, text)
    try:
        return json.loads(source, object_pairs_hook=reject_repeated_keys)
    except RepeatedKey as repeated:
        raise usage_error(
            f"{option}: {repeated.args[0]!r} is given twice; remove one of them"
        ) from None
    except ValueError as error:
        reason = str(error)
        if isinstance(error, json.JSONDecodeError) and (
            explanation := explain_json_error(source, error.pos)
        ):
            reason = f"line {error.lineno}, column {error.colno}: {explanation}"
        elif option == "--body" and not text.startswith("@"):
            reason += "; --body-text sends text, @FILE reads a file"
        raise usage_error(f"{option} is not JSON: {reason}") from None


def read_text_option(option: str, text: str) -> str:
    """Return an option's text, given inline or as ``@FILE`` (``@-``: standard input)."""
    if not text.startswith("@"):
        return text

    return read_input(text[1:], f"{option}: ")


def parse_pairs(option: str, values: Sequence[str] | None, separator: str) -> dict[str, str] | None:
    """Parse a repeated ``NAME<separator>VALUE`` option into a dictionary."""
    if not values:
        return None
    result: dict[str, str] = {}
    for text in values:
        name, found, value = text.partition(separator)
        if not found or not name.strip():
            raise usage_error(f"{option} {text!r}: write it as NAME{separator}VALUE")
        result[name.strip()] = value.strip()
    _warn_about_repeated_names(option, values, separator)
    return result


def _warn_about_repeated_names(option: str, values: Sequence[str], separator: str) -> None:
    warn_about_repeats(f"{option} {text.partition(separator)[0].strip()}" for text in values)


def parse_links(option: str, values: Sequence[str]) -> list[dict[str, str]]:
    """Parse a repeated ``TITLE=URL`` option; an empty value stands for no link."""
    pairs = (parse_pairs(option, [value], "=") or {} for value in values if value)
    return [{"title": title, "url": url} for pair in pairs for title, url in pair.items()]


def build_target_auth(bearer: str | None, basic: str | None) -> dict[str, str] | None:
    """Build a job's ``auth`` object from ``--bearer`` or ``--basic``, which name a secret."""
    if bearer is not None and basic is not None:
        raise usage_error(
            "--bearer and --basic exclude each other: a call has one Authorization header"
        )
    if bearer is not None:
        return {"type": "bearer", "token": f"{{{{ secret.{bearer} }}}}"}
    if basic is None:
        return None
    name, found, secret = basic.rpartition(":")
    if not found or not secret:
        raise usage_error(f"--basic {basic!r}: write it as USER:SECRET, with the name of a secret")
    return {"type": "basic", "username": name, "password": f"{{{{ secret.{secret} }}}}"}


def build_parameters(options: Mapping[str, Any]) -> dict[str, dict[str, object]]:
    """Build a job's ``params`` from ``--param`` and the options that describe one."""
    params: dict[str, dict[str, object]] = {}
    for text in filter(None, options["param"] or ()):
        name, has_default, default = text.partition("=")
        params[name] = {"default": default} if has_default else {}
    _warn_about_repeated_names("--param", options["param"] or (), "=")
    for field in ("pattern", "choices", "path"):
        pairs = parse_pairs(f"--param-{field}", options[f"param_{field}"], "=")
        for name, value in (pairs or {}).items():
            params.setdefault(name, {})[field] = (
                (split_commas([value]) or None) if field == "choices" else value
            )
    for option, inherits in (("inherit", True), ("no_inherit", False)):
        for name in split_commas(options[option]) or ():
            if params.setdefault(name, {}).setdefault("inherit", inherits) is not inherits:
                raise usage_error(f"--inherit and --no-inherit both name {name}; choose one")
    return params


def split_commas(values: Sequence[str] | None) -> list[str] | None:
    """Split the values of a repeatable option at commas, and return them as one list."""
    if not values:
        return None
    return [word.strip() for value in values for word in value.split(",") if word.strip()]


def _parse_exit_codes(option: str, values: Sequence[str]) -> list[int]:
    try:
        return [int(word) for word in split_commas(values) or ()]
    except ValueError:
        raise usage_error(f"{option} {','.join(values)!r}: write numbers, such as 0,24") from None


def _parse_preset(option: str, text: str) -> str:
    if (preset := text.lower().replace("_", "-")) not in PRESETS:
        raise usage_error(f"{option} {text!r}: choose latest, every or never-twice")
    return preset


_PARSERS: dict[str, Callable[[str, Any], Any]] = {
    "--method": lambda _, text: text.upper(),
    "--header": partial(parse_pairs, separator=":"),
    "--body": read_json_option,
    "--body-text": read_text_option,
    "--body-base64": read_text_option,
    "--runner": lambda _, values: split_commas(values),
    "--env": partial(parse_pairs, separator="="),
    "--stdin": read_text_option,
    "--exit-codes": _parse_exit_codes,
    "--failure-keyword": lambda _, values: [value for value in values if value],
    "--success-keyword": lambda _, values: [value for value in values if value],
    "--retry-on": lambda _, values: split_commas(values),
    "--success": lambda _, values: split_commas(values),
    "--preset": _parse_preset,
    "--delivery": lambda _, text: text.replace("-", "_"),
    "--link": parse_links,
    "--after": parse_parents,
    "--notify-output": lambda _, values: split_commas(values),
    "--expect": lambda _, values: parse_bounds(values),
    "--usual": lambda _, values: split_commas(values),
    "--output": lambda _, values: split_commas(values),
    "--metadata": partial(parse_pairs, separator="="),
}


def _read_script(options: Mapping[str, Any], *, as_patch: bool) -> dict[str, str | None]:
    """Return the options that ``--script`` stands for."""
    if options["command"] is not None:
        raise usage_error("give either --script or --command, not both")
    return read_script(options["script"], options["shell"], as_patch=as_patch)


def build_job_definition(options: Mapping[str, Any], *, as_patch: bool = False) -> dict[str, Any]:
    """Build a job definition from command-line options, or a merge patch if ``as_patch``."""
    if options["script"] is not None:
        options = {**options, **_read_script(options, as_patch=as_patch)}
    on_demand = {"on_demand": True} if options["on_demand"] else {}
    is_optional = as_patch or bool(on_demand) or any(options["after"] or ())
    schedule = ScheduleOptions.from_options(options).to_json(as_patch=is_optional)
    values: dict[str, Any] = {
        "schedule": schedule | on_demand or None,
        "params": build_parameters(options) or None,
        "target.auth": build_target_auth(options["bearer"], options["basic"]),
    }
    unused = ["deferred."] if options["deferred"] is None else HEARTBEAT_FIELDS
    grouped = (*values, *(f"target.{name}" for name in unused))
    for path, option in OPTIONS.items():
        if not path.startswith(grouped):
            value = options[option.lstrip("-").replace("-", "_").lower()]
            if value not in (None, [], ()):
                values[path] = _PARSERS[option](option, value) if option in _PARSERS else value
    definition: dict[str, Any] = {} if as_patch else {"target": {}}
    for path, value in without_none(values).items():
        *parents, name = path.split(".")
        part = definition
        for parent in parents:
            part = part.setdefault(parent, {})
        part[name] = value
    for name in ("pool", "wait", "on_failure", "owner", "track", "retention", "success_retention"):
        if definition.get(name) == "":
            definition[name] = None
    if options["param"] and "params" not in definition:
        definition["params"] = None
    if definition.get("after") == []:
        definition.setdefault("wait", None)
    if options["at_once"] == 0 or (options["all_runners"] is False and not options["at_once"]):
        definition["target"]["at_once"] = None
    if options["deferred"] == "off":
        definition["target"]["deferred"] = None
    return definition
