"""The files that ``tocsin import --runner-file`` reads and writes."""

import os
import pwd
from dataclasses import replace
from pathlib import Path

from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.display.output import print_note
from tocsin.cli.files.text_input import read_input
from tocsin.cli.files.unit_files import read_timer_files
from tocsin.files import write_private_file
from tocsin.importers.commands.runner_file import CommandTable, append_commands, read_tables
from tocsin.importers.entries import ImportedEntry, move_job_into_command
from tocsin.importers.errors import InvalidFile
from tocsin.importers.options import ImportOptions
from tocsin.importers.results import ImportCollector


def current_user() -> str:
    """Return the current user's name, or the numeric user id if the user has no name."""
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        return str(os.geteuid())


def read_timer_units(path: str, options: ImportOptions) -> tuple[str, ImportOptions]:
    """Return a timer and its service with their drop-ins, and the options with the timer's user."""
    files = read_timer_files(
        path, instance=options.variables.get("instance", ""), user=options.user
    )
    if not files.is_installed:
        print_note(
            f"Warning: {path} is outside systemd's directories, so its host's overrides were not "
            f"read; to include them, import: systemctl cat {Path(path).name} {files.service_name}"
        )
    return files.timer + files.service, replace(options, user=options.user or files.owner)


def read_runner_commands(path: Path) -> dict[str, CommandTable]:
    """Return the commands in a runner's file, and in the other files of the same runner."""
    folder = path.parent.parent if path.parent.name == "runner.d" else path.parent
    others = sorted(folder.glob("runner.d/*.toml"))
    if folder != path.parent:
        others.append(folder / "runner.toml")
    commands: dict[str, CommandTable] = {}
    for file in filter(os.path.exists, dict.fromkeys([*others, path])):
        try:
            commands |= read_tables(read_input(str(file)))
        except InvalidFile as error:
            raise usage_error(f"{file}: {error}") from None
    return commands


def update_runner_file(path: Path, result: ImportCollector, *, with_schedules: bool) -> None:
    """Add the imported commands to a runner's configuration file, replacing it atomically."""
    entries = [entry for entry in result.entries if isinstance(entry, ImportedEntry)]
    commands = {
        entry.definition["target"]["command"]: move_job_into_command(entry, entry.command)
        if with_schedules
        else entry.command
        for entry in entries
        if entry.command
    }
    if not commands:
        print_note("Warning: --runner-file has no effect: no entry became a command job")
        return
    try:
        before = read_input(str(path)) if path.exists() else ""
        after = append_commands(before, commands, result.options.existing_commands)
        if after != before:
            path.resolve().parent.mkdir(parents=True, exist_ok=True)
            # A new file is private, because a command's variables may be secret.
            write_private_file(path.resolve(), after.encode(), keep_permissions=True)
    except InvalidFile as error:
        raise usage_error(f"{path}: {error}", hint=error.hint) from None
    except OSError as error:
        raise CommandFailed(f"cannot write {path}: {error.strerror}") from None
    labels = {"+".join(entry.definition["target"]["runner"]) for entry in entries if entry.command}
    noun = "commands" if len(commands) > 1 else "command"
    count = f"{len(commands):,} {noun}"
    if with_schedules:
        print_note(f"Wrote {count} to {path}; read the comments there.")
        print_note("Disable these jobs in the old scheduler, or they run twice.")
        return
    print_note(f"Wrote {count} to {path}, for the runner {', '.join(sorted(labels)[:10])}")
