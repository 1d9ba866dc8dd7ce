"""``{{ var.NAME }}`` in definition files, with values from ``--vars`` and ``--var``."""

import json
import re
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from typing import Any

from tocsin.cli.common.failure import usage_error
from tocsin.cli.files.text_input import input_name
from tocsin.cli.files.typed_text import FREE_FORM, TEXT_FIELDS
from tocsin.standalone.runner.shebang import read_shebang

type Variables = Mapping[str, Any]

_VARIABLE = re.compile(r"\{\{\{\{|\{\{ *var\.([\w.-]+) *\}\}")
"""Also matches the escape of a placeholder, so that it is passed over."""

_ALWAYS_TEXT = re.compile(rf"\.(?:{'|'.join(TEXT_FIELDS)}|runner|tags)\.[^.]+$")
"""The members that no variable's type can change, such as a port in ``env``."""

_FREE_FORM = re.compile(rf"\.(?:{'|'.join(FREE_FORM)})\.")


def merge_variables(files: Sequence[Variables], pairs: Sequence[str]) -> Variables:
    """Join the contents of ``--vars`` files and the texts of ``--var``. Later ones win."""
    values = {name: value for found in files for name, value in found.items()}
    for pair in pairs:
        name, has_value, values[name] = pair.partition("=")
        if not (name and has_value):
            raise usage_error("--var must be NAME=VALUE, such as --var host=shop.example.com")
    return values


def fill_variables(value: Any, variables: Variables, path: str, field: str = "") -> Any:
    """Return a parsed document of the file ``path`` with the variables in its values replaced.

    A value that is only a variable gets that one's type. Scripts are left alone, so that a value
    never becomes code, and so are the ``x-`` sections, whose anchors count where they are used.
    """
    if isinstance(value, str):
        return _fill_text(value, variables, path, field) if "{{" in value else value
    if isinstance(value, list):
        return [
            fill_variables(item, variables, path, f"{field}.{at}") for at, item in enumerate(value)
        ]
    if not isinstance(value, dict):
        return value
    return {
        name: item
        if _is_script(value, name, field) or (not field and str(name).startswith("x-"))
        else fill_variables(item, variables, path, f"{field}.{name}")
        for name, item in value.items()
    }


def refuse_variables_in_script(job: Mapping[str, Any], variables: Variables, location: str) -> None:
    """Refuse a script that expects a given variable. Other braces may be meant for another tool."""
    target = job.get("target")
    if not (isinstance(target, dict) and "command" in target):
        return
    script = target["command"] if _is_script(target, "command", ".target") else ""
    for name in filter(variables.__contains__, filter(None, _VARIABLE.findall(script))):
        variable = re.sub(r"\W", "_", name).upper()
        raise usage_error(
            f"{location} ({job['name']}): its script contains {{{{ var.{name} }}}}, but variables "
            f'are not replaced in scripts; add `env: {{{variable}: "{{{{ var.{name} }}}}"}}` to '
            f'its target, and read "${variable}"'
        )


def _is_script(parent: Mapping[str, Any], name: str, field: str) -> bool:
    if name != "command" or not field.endswith(".target") or not isinstance(parent[name], str):
        return False
    return bool(parent.get("shell") or read_shebang(parent[name]))


def _fill_text(text: str, variables: Variables, path: str, field: str) -> Any:
    where = f"{input_name(path)}: {field[1:]}"

    def find(name: str) -> Any:
        if name not in variables:
            near = get_close_matches(name, list(map(str, variables)), 1)
            advice = (
                f"did you mean {near[0]}?" if near else f"pass --vars FILE or --var {name}=VALUE"
            )
            raise usage_error(f"{where} uses the variable {name}, which has no value; {advice}")
        return variables[name]

    def write(match: re.Match[str]) -> str:
        if match[1] is None:
            return match[0]
        value = find(match[1])
        if not isinstance(value, str | int | float):
            raise usage_error(
                f"{where} has {match[1]} inside a text, so it must be text or a number"
            )
        return value if isinstance(value, str) else json.dumps(value)

    is_text = _ALWAYS_TEXT.search(field) and not _FREE_FORM.search(field)
    whole = None if is_text else _VARIABLE.fullmatch(text)
    return find(whole[1]) if whole and whole[1] else _VARIABLE.sub(write, text)
