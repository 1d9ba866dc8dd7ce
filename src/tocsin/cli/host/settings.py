"""Loading of node settings: options override environment variables, which override defaults."""

from collections.abc import Mapping
from difflib import get_close_matches
from typing import Any

from pydantic import ValidationError
from pydantic_core import ErrorDetails

from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.host.catalogue import Setting, SettingKind, hide_password, settings_catalogue
from tocsin.domain.errors import InvalidInput
from tocsin.node.setting_sources import MAY_BE_EMPTY, read_environment
from tocsin.node.settings import Settings

_CLIENT_VARIABLES = {"TOCSIN_SERVER", "TOCSIN_KEY", "TOCSIN_NAMESPACE", "TOCSIN_SIGNING_KEY"}
"""Environment variables that client commands read. They are not settings of a node."""


def effective_settings(options: Mapping[str, Any]) -> Settings:
    """Load a node's settings from the command-line options ``options`` and the environment.

    Raises ``CommandFailed`` listing each invalid option or variable.
    """
    try:
        return Settings(**options)
    except InvalidInput as error:
        raise invalid_settings_error(error) from None
    except ValidationError as error:
        problems = [
            _describe_invalid_setting(details, options)
            for details in error.errors(include_url=False)
        ]
    what = "a setting is" if len(problems) == 1 else f"{len(problems)} settings are"
    raise usage_error(
        f"{what} not valid",
        details=problems,
        hint="'tocsin serve --help-all' shows every setting with its range.",
    )


def invalid_settings_error(error: InvalidInput) -> CommandFailed:
    """Build the usage error for a setting that is found to be invalid while a node starts."""
    options = {setting.name: setting.option for setting in settings_catalogue()}
    return usage_error(
        "a setting is not valid",
        details=[f"{options.get(p.field, p.field)}: {p.message}" for p in error.problems],
    )


def get_setting_source(setting: Setting) -> str:
    """Return the name of the environment variable that set a setting, or else ``"default"``."""
    environment = read_environment()
    if setting.file_variable and environment.get(setting.file_variable):
        return setting.file_variable
    value = environment.get(setting.variable)
    is_set = value is not None and (value or setting.name in MAY_BE_EMPTY)
    return setting.variable if is_set else "default"


def unknown_variable_warnings() -> list[str]:
    """Return a warning for each unknown ``TOCSIN_…`` variable."""
    valid_names = _CLIENT_VARIABLES | {
        name
        for setting in settings_catalogue()
        for name in (setting.variable, setting.file_variable)
        if name
    }
    warnings = []
    for name in sorted(name for name, value in read_environment().items() if value):
        if (
            name.startswith("TOCSIN_")
            and not name.startswith("TOCSIN_TEST_")
            and name not in valid_names
        ):
            similar = get_close_matches(name, valid_names, n=1)
            suggestion = f"; did you mean {similar[0]}?" if similar else ""
            warnings.append(f"the environment variable {name} is not known and ignored{suggestion}")
    return warnings


def time_zone_warnings() -> list[str]:
    """Return a warning if ``TZ`` names a zone, since people expect it to apply to schedules."""
    zone = read_environment().get("TZ", "").removeprefix(":")
    if zone.upper().removeprefix("ETC/") in {"", "UTC", "UTC0", "GMT", "/ETC/LOCALTIME"}:
        return []
    return [
        f"TZ={zone} changes no schedule. A schedule is in UTC unless it names a time zone, in the "
        "editor, with --timezone or in the field 'timezone'"
    ]


def _describe_invalid_setting(details: ErrorDetails, options: Mapping[str, Any]) -> str:
    setting = next((s for s in settings_catalogue() if details["loc"][:1] == (s.name,)), None)
    if setting is None:
        return _replace_setting_names(_get_error_message(details))
    if setting.name in options:
        name, value = setting.option, str(options[setting.name])
    else:
        name, value = get_setting_source(setting), str(details["input"])
    quoted = "********" if setting.secret else repr(hide_password(value))
    if details["type"] == "value_error":
        message = _get_error_message(details)
        return f"{name}: {message}" if message.startswith(quoted) else f"{name} {quoted} {message}"
    return f"{name} {quoted}: must be {_describe_valid_values(setting)}"


def _get_error_message(details: ErrorDetails) -> str:
    return str(details.get("ctx", {}).get("error", details["msg"]))


_NOUNS = {
    SettingKind.INTEGER: "a whole number",
    SettingKind.BYTES: "a whole number of bytes, KiB, MiB or GiB",
    SettingKind.NUMBER: "a number",
    SettingKind.DURATION: "a duration",
}


def _describe_valid_values(setting: Setting) -> str:
    match setting.kind:
        case SettingKind.CHOICE:
            return f"one of {', '.join(setting.choices)}"
        case SettingKind.SWITCH:
            return "true or false"
        case SettingKind.TEXT:
            return f"text of {setting.accepted_values}" if setting.accepted_values else "text"
        case _:
            noun = _NOUNS[setting.kind]
            return f"{noun}, {setting.accepted_values}" if setting.accepted_values else noun


def _replace_setting_names(message: str) -> str:
    """Replace setting names in a message with their option names."""
    for setting in sorted(settings_catalogue(), key=lambda s: -len(s.name)):
        if "_" in setting.name:
            message = message.replace(setting.name, setting.option)
    return message
