"""Convert an event of Cronicle's shell plugin to the target of a script job."""

import re
from typing import Any

from tocsin.domain.calls.placeholders import escape_placeholders
from tocsin.importers.errors import Untranslatable
from tocsin.importers.fields import as_text, get_text, get_text_mapping
from tocsin.importers.formats.cronicle.event import Differences, Event
from tocsin.importers.formats.cronicle.policies import convert_retries, format_seconds
from tocsin.importers.formats.cronicle.variables import convert_variables, declare_params
from tocsin.standalone.cron.shells import DEFAULT_SHELL
from tocsin.standalone.runner.shebang import read_shebang

_VARIABLE = re.compile(r"\bJOB_[A-Z_]+\b")
_OWN_PARAMS = frozenset({"script", "annotate", "json"})
"""The parameters that only the shell plugin itself reads."""


def convert_script(event: Event, user: str | None, differences: Differences) -> dict[str, Any]:
    """Return the target, without its runners, and the parameters and retries of a script job.

    ``user`` runs the script if the event's plugin names nobody.
    """
    script = get_text(event.params, "script")
    if not script.strip():
        raise Untranslatable("it has no script")
    # People copy the plugin to set these. The API also accepts them in an event.
    process = {
        name: event.plugin.get(name) or event.fields.get(name) or None
        for name in ("uid", "gid", "cwd", "env")
    }
    if process["gid"]:
        differences.pause_reasons.append(
            f"it runs with the group {as_text(process['gid'], 'gid')}, and a job with its user's"
        )
    if event.params.get("json"):
        differences.pause_reasons.append(
            "Cronicle reads JSON in its output, which can set its result; a job goes by the exit "
            "status"
        )
    if not process["cwd"]:
        differences.notes.append("it starts in its user's home, not in Cronicle's directory")
    env = get_text_mapping(process, "env") | _convert_params(event, differences)
    variables = convert_variables(event, _find_variables(script), differences)
    target = {
        "command": script,
        "shell": None if read_shebang(script) else DEFAULT_SHELL,
        "user": as_text(process["uid"], "uid") if process["uid"] else user,
        "directory": get_text(process, "cwd"),
        "env": {name: str(escape_placeholders(value)) for name, value in env.items()} | variables,
        "timeout": format_seconds(event.fields, "timeout"),
        "keep_background": True,
    }
    return {
        "target": target,
        "params": declare_params(variables),
        "retry": convert_retries(event, ["exit"]),
    }


def _convert_params(event: Event, differences: Differences) -> dict[str, str]:
    """Return the parameters that a copy of the plugin has added, which are variables too."""
    added = {name: value for name, value in event.params.items() if name not in _OWN_PARAMS}
    params = get_text_mapping({"params": added}, "params")
    for name, value in params.items():
        if variable := re.search(r"\$\w+", value):
            differences.pause_reasons.append(
                f"Cronicle expands {variable[0]} in the parameter {name}, and a job does not"
            )
    return {name.upper(): value for name, value in params.items()}


def _find_variables(script: str) -> dict[str, str]:
    """Map each ``JOB_`` variable that a script mentions, in any language, to its field's name."""
    return {name: name.removeprefix("JOB_").lower() for name in _VARIABLE.findall(script)}
