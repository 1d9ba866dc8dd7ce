"""The part of a command's help that describes its file, derived from the server's declarations.

This module is slow to import, and is loaded only when that help is shown.
"""

import shutil
import textwrap
from collections.abc import Iterator, Mapping
from typing import Any

import yaml  # type: ignore[import-untyped]
from pydantic import TypeAdapter

from tocsin.api.alerts import examples
from tocsin.api.credentials.routes import EXAMPLE as CREDENTIAL_EXAMPLE
from tocsin.channels.registry import all_kinds
from tocsin.channels.settings import Setting
from tocsin.services.alerts.schemas import BoardIn, ChannelIn, RuleIn, SilenceIn
from tocsin.services.credentials.schemas import CredentialIn
from tocsin.services.credentials.validation import fields_by_type
from tocsin.services.reliability.digests import DigestIn

_FILES: Mapping[str, tuple[Any, Mapping[str, Any]]] = {
    "channel": (ChannelIn, examples.CHANNEL),
    "rule": (RuleIn, examples.RULE),
    "silence": (SilenceIn, examples.SILENCE),
    "board": (BoardIn, examples.BOARD),
    "digest": (DigestIn, examples.DIGEST),
    "credential": (CredentialIn, CREDENTIAL_EXAMPLE),
}
_NAME_WIDTH = 20
_MAX_WIDTH = 100

_CREATE_EXAMPLES = """\
Examples:
  tocsin channels create ops --url https://example.com/alerts
  tocsin channels create chat --kind slack --set channel='#ops' \\
    --set token='{{ secret.slack-token }}'
  tocsin channels create mail --kind email --set host=smtp.example.com \\
    --set from=tocsin@example.com --set to=ops@example.com
  tocsin channels test ops"""


def describe_file(kind: str) -> str:
    """Describe the fields of a file that defines a resource, with an example."""
    declaration, example = _FILES[kind]
    schema = TypeAdapter(declaration).json_schema()
    text = yaml.safe_dump(dict(example), sort_keys=False, default_flow_style=None)
    parts = [
        "\n".join(["Fields of FILE (* is required):", *_describe_fields(schema, schema)]),
        *(_describe_channel_kinds() if kind == "channel" else ()),
        *(_describe_credential_types() if kind == "credential" else ()),
        f"Example:\n\ntocsin {kind}s set NAME - <<'EOF'\n{text}EOF",
    ]
    return "\n\n".join(parts)


def describe_channel_options() -> str:
    """Describe the kinds and settings that ``tocsin channels create`` accepts, with examples."""
    return "\n\n".join([*_describe_channel_kinds(), _CREATE_EXAMPLES])


def _describe_fields(schema: Any, root: Any, parent: str = "") -> Iterator[str]:
    for name, field in schema["properties"].items():
        if (parent, name) == ("", "name"):
            continue
        value = _resolve(field, root)
        choices = value.get("enum") or value.get("items", {}).get("enum")
        text = field.get("description") or value.get("description") or ""
        if value.get("type") == "array":
            text += f" A list of: {', '.join(choices)}." if choices else " A list."
        elif choices:
            text += f" One of: {', '.join(choices)}."
        yield _format_row(parent + name, text, required=name in schema.get("required", ()))
        if "properties" in value:
            yield from _describe_fields(value, root, f"{parent}{name}.")


def _resolve(field: Any, root: Any) -> Any:
    """Return the schema of a field's value, without its ``null`` alternative and references."""
    value = next(
        (variant for variant in field.get("anyOf", ()) if variant.get("type") != "null"), field
    )
    return root["$defs"][value["$ref"].rpartition("/")[2]] if "$ref" in value else value


def _describe_channel_kinds() -> Iterator[str]:
    yield (
        "Kinds and their settings (* is required). A value may refer to a secret of\n"
        "`tocsin secrets` as {{ secret.NAME }}."
    )
    for kind in all_kinds(apprise=True).values():
        rows = [
            _format_row(setting.name, _describe_setting(setting), required=setting.required)
            for setting in kind.settings
        ]
        yield "\n".join([f"{kind.name}: {kind.title}", *rows])


def _describe_credential_types() -> Iterator[str]:
    rows = [
        _format_row(
            name, ", ".join([*(f"{name}*" for name in required), *optional]), required=False
        )
        for name, required, optional in fields_by_type()
        if required
    ]
    yield "\n".join(["Fields of each type (* is required, unless node_identity is true):", *rows])
    yield (
        "Every type accepts client_certificate, client_key and ca_certificate, and the\n"
        "type tls has only these. Store each secret first, with `tocsin secrets set`."
    )


def _describe_setting(setting: Setting) -> str:
    text = setting.description.removesuffix(".") + "."
    if setting.choices:
        text += f" One of: {', '.join(setting.choices)}."
    if setting.default is not None:
        text += f" Default: {setting.default}"
    return f"{text} Example: {setting.example}" if setting.example else text


def _format_row(name: str, text: str, *, required: bool) -> str:
    marked = f"{name}*" if required else name
    label = f"  {marked:<{_NAME_WIDTH - 1}} "
    filled = textwrap.fill(
        text.strip(),
        min(max(shutil.get_terminal_size().columns, 60), _MAX_WIDTH),
        initial_indent=label,
        subsequent_indent=" " * len(label),
        break_long_words=False,
        break_on_hyphens=False,
    )
    return filled or label.rstrip()
