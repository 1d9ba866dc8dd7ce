"""The jobs and monitors that an import produces, and their naming."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import Any

from tocsin.domain.resources.import_source import PASTED, PIPE, SOURCE_KEY, TARGET_KEY
from tocsin.domain.secrets.typed_credentials import mask_target
from tocsin.importers.commands.runner_file import CommandTable, command_keys, rescheduled_keys
from tocsin.importers.names import make_name
from tocsin.importers.options import ImportOptions
from tocsin.importers.stable_names import (
    NameRequest,
    assign_names,
    definition_keys,
    make_key,
    strip_hash,
)

NAME_MARKER = "\0name\0"
"""A placeholder in a comment, replaced with the job's or monitor's name once that is chosen."""

_NOT_IN_RUNNER_FILE = frozenset({"name", "status", "target", "command", "runner"})


@dataclass(frozen=True, kw_only=True, slots=True)
class ImportedEntry:
    """A job or monitor definition converted from one entry of the imported file."""

    kind: str
    """The section of the generated file that the entry belongs to: ``jobs`` or ``monitors``."""
    definition: dict[str, Any]
    location: str
    """Where the entry is in the imported file."""
    comments: tuple[str, ...] = ()
    """Notes and instructions for the user."""
    command: CommandTable | None = None
    """For a command job, the command to add to the runner's configuration file."""
    host: str = ""
    """For a command job, the text that its name has before that of its command."""
    identity: str | None = ""
    """What tells it from entries with the same definition; ``None`` if its name is given."""
    replacement: str | None = None
    """For a monitor of a crontab, its line wrapped in ``tocsin exec``."""

    def record_source(self, source: str) -> dict[str, Any]:
        """Return the definition with the file that it came from in its metadata."""
        metadata = self.definition.get("metadata", {}) | {SOURCE_KEY: source}
        # The web UI asks before one paste replaces another, so a paste needs no hash.
        if self.kind == "jobs" and source.endswith(PIPE) and source != PASTED:
            # Viewers read the metadata, and must not be able to test guesses of a password.
            target = make_key(mask_target(self.definition["target"]))
            metadata[TARGET_KEY] = sha256(target.encode()).hexdigest()[:8]
        return self.definition | {"metadata": metadata}


def move_job_into_command(entry: ImportedEntry, table: CommandTable) -> CommandTable:
    """Return a command with its job's schedule, policies and comments, for a runner's file."""
    job = {**entry.definition, **entry.definition["target"]}
    fields = {key: job[key] for key in job if key not in _NOT_IN_RUNNER_FILE}
    if "status" in job:
        fields["paused"] = True
    return replace(table, settings={**table.settings, **fields}, comments=entry.comments)


def name_entries(
    entries: Sequence[ImportedEntry], options: ImportOptions
) -> tuple[list[ImportedEntry], list[str]]:
    """Replace the plain names of entries with their final ones; also return warnings about that."""
    named, warnings = _name_commands(entries, options)
    for kind in ("jobs", "monitors"):
        foreign = {
            stored["name"]
            for stored in options.existing.get(kind, ())
            if options.is_foreign(stored)
        }
        existing = {
            stored["name"]: definition_keys(strip_hash(stored["name"]), stored)
            if stored["name"].startswith(options.prefix) and stored["name"] not in foreign
            else []
            for stored in options.existing.get(kind, ())
        }
        own = {index: entry for index, entry in enumerate(named) if entry.kind == kind}
        existing |= {
            entry.definition["name"]: [] for entry in own.values() if entry.identity is None
        }
        requests = {
            index: _request_name(
                entry, options.source if entry.definition["name"] in foreign else ""
            )
            for index, entry in own.items()
            if entry.identity is not None
        }
        names = assign_names(list(requests.values()), existing)
        for (index, request), name in zip(requests.items(), names, strict=True):
            entry = own[index]
            named[index] = replace(
                entry,
                definition=entry.definition | {"name": name},
                comments=tuple(text.replace(NAME_MARKER, name) for text in entry.comments),
                replacement=entry.replacement and entry.replacement.replace(NAME_MARKER, name),
            )
            if name == request.plain or name in existing:
                continue
            if request.plain in existing:
                warnings.append(
                    f"{entry.location} is named {name}, because {request.plain} exists; if it "
                    "replaces that, rename it"
                )
            elif any(options.existing.values()) or entry.command:
                continue
            else:
                warnings.append(
                    f"{entry.location} is named {name}, because another entry is also "
                    f"{request.plain}; to keep the names of an earlier import, pass --existing FILE"
                )
    return named, warnings


def _request_name(entry: ImportedEntry, source: str) -> NameRequest:
    plain = entry.definition["name"]
    keys = definition_keys(plain, entry.definition)
    return NameRequest(plain, [f"{keys[0]}{entry.identity}{source}", *keys])


def _name_commands(
    entries: Sequence[ImportedEntry], options: ImportOptions
) -> tuple[list[ImportedEntry], list[str]]:
    known = options.existing_commands
    existing = {
        name: command_keys(name, table) + rescheduled_keys(name, table)
        if name.startswith(options.prefix)
        else []
        for name, table in known.items()
    }
    tables = {index: entry.command for index, entry in enumerate(entries) if entry.command}
    requests = []
    for index, table in tables.items():
        plain = entries[index].definition["name"]
        # A command that an older version or a person wrote does not say what its schedule is.
        keys = command_keys(plain, table) + command_keys(plain, replace(table, cron=""))
        requests.append(NameRequest(plain, keys + rescheduled_keys(plain, table)))
    named, warnings = list(entries), []
    names = assign_names(requests, existing)
    for (index, table), request, name in zip(tables.items(), requests, names, strict=True):
        entry = entries[index]
        job = make_name(entry.host, name, keep_distinct=True)
        target = entry.definition["target"] | {"command": name}
        named[index] = replace(entry, definition=entry.definition | {"name": job, "target": target})
        if name in known and known[name].source not in {"", table.source}:
            warnings.append(
                f"the runner already has {entry.location} as {name}, from {known[name].source}; "
                "to run it twice, pass --prefix"
            )
        elif name in known and known[name].cron != table.cron and not known[name].source:
            warnings.append(
                f"the runner already has the command of {entry.location}, as {name}; applying "
                f"replaces the schedule of {job}, unless you pass --prefix"
            )
        elif name not in known and request.plain in known:
            warnings.append(
                f"{entry.location} is named {name}, because the runner has another {request.plain}"
                "; if it replaces that, remove the old command and import again"
            )
    return named, warnings
