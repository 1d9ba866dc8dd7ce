"""``tocsin export``: print a namespace as a file for ``tocsin apply``."""

import sys
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.common.parameters import DEFAULT_SERVER, Server
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.terminal import sanitize, write_utf8
from tocsin.cli.display.yaml_text import yaml_inline, yaml_list_lines
from tocsin.cli.remote.api import connect, resource_path
from tocsin.domain.instant import parse_instant

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

REDACTED = "***"
"""The server's placeholder for a redacted credential."""

_ENDED_STATUSES = ("completed", "cancelled")


def export(
    owner: Annotated[
        str | None, typer.Option(metavar="NAME", help="Export only this owner's resources.")
    ] = None,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Print jobs, monitors, pools, credentials and alert settings as a file for 'tocsin apply'.

    Secret values are left out; comments say where to fill them in.

    tocsin --namespace shop export | tocsin --namespace test apply -
    """
    with connect(server) as client:
        write_utf8("\n".join(_export_lines(client, owner)), sys.stdout)


def _fetch_resources(
    client: "Client", owner: str | None
) -> tuple[dict[str, list[Any]], set[str | None]]:
    """Fetch the resources to export, by kind, and the names of their owners.

    If some resource has no owner, ``None`` is among the names.
    """
    from tocsin.cli.plan.current import CurrentState, get_resource_id
    from tocsin.cli.plan.desired import KINDS
    from tocsin.cli.plan.owners import Ownership

    if owner is not None:
        client.get(resource_path("owners", owner))  # Fails for a mistyped name.
    current = CurrentState(client)
    ownership = Ownership(current, None)
    found: dict[str, list[Any]] = {kind: [] for kind in KINDS}
    all_owners: set[str | None] = set()
    for kind in KINDS:
        if kind in {"credentials", "digests", "pools"} and not current.can_list(kind):
            continue  # A server of version 0.1.0.
        for name, resource in current.resources(kind).items():
            if kind == "secrets" and not resource.get("source"):
                continue
            owners = ownership.other_owners((kind, name, get_resource_id(resource)))
            if owner is None or owner in owners:
                found[kind].append(resource)
                all_owners.update(owners or [None])
    return found, all_owners if owner is None else {owner}


def _export_lines(client: "Client", owner: str | None) -> Iterator[str]:
    from tocsin.cli.plan.references import find_secret_names

    found, owners = _fetch_resources(client, owner)
    yield f"# From {sanitize(client.server)}, for 'tocsin apply'."
    used = {
        name for one in (*found["jobs"], *found["credentials"]) for name in find_secret_names(one)
    }
    if secrets := sorted(used - {one["name"] for one in found["secrets"]}):
        yield "# Jobs use these secrets; set them first where there are none:"
        yield from (f"#   tocsin secrets set {name}" for name in secrets)
    if found["monitors"]:
        yield "# Elsewhere, monitors get addresses of their own for pings."
    if named := sorted(filter(None, owners)):
        if len(owners) == 1:
            yield f"owner: {yaml_inline(named[0])}"
        else:
            yield "# No single owner has all of this. To keep the owners, export each:"
            yield from (f"#   tocsin export --owner {name}" for name in named)
    for kind, resources in found.items():
        lines: list[str] = []
        for one in resources:
            comment, definition = _export_definition(kind, one)
            if comment:
                lines.append(f"  # {sanitize(comment)}")
            if definition is not None:
                lines += yaml_list_lines([definition], "  ")
        if any(not line.startswith("  #") for line in lines):
            yield f"{kind}:"
        yield from lines


def _export_definition(kind: str, one: Mapping[str, Any]) -> tuple[str, dict[str, Any] | None]:
    """Convert an API resource for export; return a comment and the definition.

    The definition is ``None`` if the resource has ended or its only fire time has passed.
    """
    from tocsin.cli.files.definitions import READ_ONLY_FIELDS
    from tocsin.importers.targets import plaintext_secret_warning

    name = one["name"]
    if one.get("status") in _ENDED_STATUSES:
        return f"{name} is {one['status']}, and would not fire again", None
    if (at := (one.get("schedule") or {}).get("at")) and parse_instant(at) < now_ms():
        return f"{name} is left out: its only fire time has passed", None
    definition: dict[str, Any] = {"name": name}
    if one.get("status") == "paused" or one.get("health") == "paused":
        definition["status"] = "paused"
    definition |= {
        field: value if field == "metadata" else _strip_generated_values(value)
        for field, value in one.items()
        if field not in (*READ_ONLY_FIELDS[kind], "name") and not _is_omittable(kind, field, value)
    }
    comment = ""
    if kind == "channels":
        redacted = [field for field, value in one["settings"].items() if value == REDACTED]
        if redacted:
            comment = f"credentials to fill in on another server: {', '.join(redacted)}"
    elif kind == "jobs" and "url" in definition["target"]:
        comment = plaintext_secret_warning(definition["target"])
    return comment, definition


def _is_omittable(kind: str, field: str, value: Any) -> bool:
    """Return whether an export can omit a field because it is null or empty.

    An empty alert setting or ``channels`` list is kept, because its default may not be empty.
    """
    empty = kind in {"jobs", "monitors"} and field != "channels" and value in ("", [], {})
    return value is None or empty


def _strip_generated_values(value: Any) -> Any:
    """Remove null entries from a mapping, and the generated description from a schedule."""
    if not isinstance(value, dict):
        return value
    is_schedule = value.keys() >= {"timezone", "jitter"}
    return {
        name: part
        for name, part in value.items()
        if part is not None and not (is_schedule and name == "description")
    }
