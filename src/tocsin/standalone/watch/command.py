"""The command line of ``tocsin watch host``: its preview, installation and undo."""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
import shutil
import sys
import textwrap
from collections.abc import Sequence
from itertools import groupby
from pathlib import Path

import tocsin.client.tls  # noqa: F401  # an upgrade may replace the single file before it is needed
from tocsin.domain.sources.names import monitor_name
from tocsin.standalone.cron.shells import is_script
from tocsin.standalone.runner.addresses import find_servers
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.environment import given_variables, load_variables
from tocsin.standalone.runner.failure import Failed, run_command, run_program
from tocsin.standalone.runner.installer import Installer, ask, printable
from tocsin.standalone.runner.parser import create_parser
from tocsin.standalone.runner.server import Refused
from tocsin.standalone.runner.service import has_systemd, start_and_observe_service
from tocsin.standalone.runner.templates import CONFIG, format_command
from tocsin.standalone.watch import cron_logging, shell_setup
from tocsin.standalone.watch.cron_entries import CronEntries
from tocsin.standalone.watch.cron_results import describe_hiding, find_meaning
from tocsin.standalone.watch.entries import Entry
from tocsin.standalone.watch.identity import (
    describe_shared_name,
    identify,
    load_own_settings,
    record_identity,
)
from tocsin.standalone.watch.retirement import retire
from tocsin.standalone.watch.server import SourceClient
from tocsin.standalone.watch.settings import (
    RETIRED,
    SETTINGS,
    STATE,
    STATE_DIRECTORY,
    UNIT,
    UNIT_NAME,
    UNIT_TEXT,
    Settings,
    load_settings,
    load_state,
    matches,
)
from tocsin.standalone.watch.timers import format_schedule, list_user_timers, read_timers
from tocsin.standalone.watch.watcher import Watcher


def main(args: Sequence[str]) -> int:
    """Install, run or remove the watcher, and return the exit status."""
    options = _build_parser().parse_args(args)
    return run_command("watch host", lambda: _run(options))


def _build_parser() -> argparse.ArgumentParser:
    parser = create_parser(
        prog="tocsin watch host",
        description="Monitor this host's crontabs and systemd timers, without editing them. It "
        "shows them, asks, and installs a service. Running it again upgrades the program, and "
        "keeps the options that you leave out.",
    )
    add, switch = parser.add_argument, argparse.BooleanOptionalAction
    add("--server", metavar="URL", action="append", help="URL of a node; repeat it for several.")
    add("--key", help="An API key with the permission ping. Default: $TOCSIN_KEY.")
    add("--namespace", metavar="NAME", help="Needed if the key has several.")
    add("--name", help="The source's name. Default: the host's name up to the first dot.")
    for name, text in (
        ("--exclude", "Ignore an entry or crontab, such as 'root.test*'; '' for none."),
        ("--include", "Watch a package's crontab or timer like your own; '' for none."),
    ):
        add(name, metavar="PATTERN", action="append", help=f"{text} Repeatable.")
    add("--cron-logging", action=switch, help="Make Debian's cron log results, and restart it.")
    add(
        "--strict-guards", action=switch, help="Treat status 1 of a line with a guard as a failure."
    )
    add("--output", action=switch, help="Send the last lines of output of a failed run.")
    add("--allow-http", action=switch, help="Connect to another machine without TLS.")
    add("--yes", action="store_true", help="Do not ask. This does not imply --cron-logging.")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--dry-run", action="store_true", help="Only show what would be watched.")
    add("--undo", action="store_true", help="Remove the service, and restore cron's logging.")
    add("--retire", action="store_true", help="Tell the server that this host is going for good.")
    add("--foreground", action="store_true", help="Watch until stopped, as the service does.")
    return parser


def _run(options: argparse.Namespace) -> None:
    if not has_systemd():
        raise ConfigError("this needs systemd's journal; on this host, use 'tocsin exec'")
    variables = given_variables()
    load_variables(Path(CONFIG))
    settings = _apply_options(load_own_settings(may_save=not options.dry_run), options)
    if options.undo:
        _undo(settings)
    elif options.dry_run:
        _print_preview(settings)
    elif options.retire:
        retire(_require_server(settings))
    elif options.foreground:
        STATE.parent.mkdir(0o700, exist_ok=True)
        RETIRED.unlink(missing_ok=True)
        Watcher(_require_server(settings)).run()
    else:
        _install(record_identity(_require_server(settings)), options, variables)


def _apply_options(saved: Settings, options: argparse.Namespace) -> Settings:
    given = {**vars(options), "servers": options.server}
    settings = saved._replace(
        **{name: given[name] for name in Settings._fields if given.get(name) is not None}
    )
    return identify(settings)._replace(
        key=(options.key or os.environ.get("TOCSIN_KEY") or saved.key).strip(),
        namespace=settings.namespace or os.environ.get("TOCSIN_NAMESPACE", ""),
    )


def _require_server(settings: Settings) -> Settings:
    servers = find_servers(settings.servers, (), allow_http=settings.allow_http)
    if not re.fullmatch(r"[!-~]*", settings.key):
        raise ConfigError("--key: pass a key from 'tocsin keys create NAME --action ping'")
    return settings._replace(servers=servers)


def _install(settings: Settings, options: argparse.Namespace, variables: dict[str, str]) -> None:
    try:
        contact = SourceClient(settings).put(complete=True)
    except Refused as error:
        raise Failed(str(error)) from None
    lines = _print_preview(settings)
    # After an upgrade or a renaming, the server takes this host's running watcher for another host.
    if contact.get("shared") and settings.name != load_settings().name:
        sys.stdout.flush()
        print(f"Warning: {describe_shared_name(settings.name)}", file=sys.stderr)
    if not (options.yes or ask(f"Install {UNIT_NAME}?")):
        raise Failed("nothing was changed; reply y, or pass --yes")
    _choose_cron_logging(options)
    installer, is_upgrade = Installer(Path("/")), Path(UNIT).exists()
    try:
        installer.replace(SETTINGS, json.dumps(settings._asdict(), indent=2).encode(), 0o600)
        installer.save_variables(variables)
        shell_setup.install_scripts(installer, output=settings.output)
        program = [*installer.install_program(), "watch", "host"]
        command = format_command([*program, "--foreground"])
        if not is_upgrade:
            installer.write(UNIT, UNIT_TEXT.format(command=command).encode(), 0o644)
        start_and_observe_service(UNIT_NAME, STATE_DIRECTORY)
    except BaseException:
        if is_upgrade:
            installer.roll_back(UNIT_NAME)
        raise
    print(f"Tocsin watches this host as the source {settings.name}.")
    # On Red Hat, sudo does not search /usr/local/bin.
    _print_advice(lines, f"sudo {shlex.join(program)}", output=settings.output)


def _print_advice(lines: Sequence[Entry], command: str, *, output: bool) -> None:
    """Say what the alerts lack on this host, and how to add it."""
    logs_results = cron_logging.find_log_level() == cron_logging.RESULTS
    if not logs_results and any(line.shell and not is_script(line.shell) for line in lines):
        print("Cron logs no results, so its missed runs alert, but its failures do not.")
    for text in shell_setup.describe_use(lines, logs_results=logs_results, output=output):
        print(text)
    if not output:
        print("To see in an alert why a job failed, also send the last lines of its output:")
        print(f"  {command} --output")
    print(f"To go back: {command} --undo")


def _choose_cron_logging(options: argparse.Namespace) -> None:
    question = (
        f"Cron does not log failures. Add -L 15 to its options in {cron_logging.DEFAULTS},\n"
        "and restart it? Running jobs continue."
    )
    if options.cron_logging is False:
        cron_logging.set_result_logging(enabled=False)
    elif cron_logging.can_enable_results() and (
        options.cron_logging or (not options.yes and ask(question))
    ):
        cron_logging.set_result_logging(enabled=True)
        print(f"wrote {cron_logging.DEFAULTS}, and restarted cron")


def _undo(settings: Settings) -> None:
    if Path(UNIT).exists():
        run_program("systemctl", "disable", "--quiet", "--now", UNIT_NAME)
    for path in filter(Path.exists, map(Path, (UNIT, SETTINGS))):
        path.unlink()
        print(f"removed {path}")
    run_program("systemctl", "daemon-reload")
    shutil.rmtree(STATE_DIRECTORY, ignore_errors=True)
    shell_setup.disable_scripts(Installer(Path("/")))
    if cron_logging.set_result_logging(enabled=False):
        print(f"restored {cron_logging.DEFAULTS}, and restarted cron")
    print("The server will alert that this source is silent, unless you delete it there:")
    print(f"  tocsin sources delete {settings.name}")


def _print_preview(settings: Settings) -> list[Entry]:
    """Print all entries; return those of cron that are watched."""
    state = load_state()
    crontabs = CronEntries(settings, state.get("keys", {}))
    lines, timers = crontabs.read(), read_timers(settings, state.get("timers", {}))
    listed = [*lines, *(entry for entry, _ in timers), *list_user_timers()]
    for place, entries in groupby(listed, key=lambda entry: entry.place):
        print(f"\n{printable(place)}")
        for entry in entries:
            _print_wrapped(f"  {entry.key:28} {printable(_describe(entry, settings))}", 31)
    print()
    for problem in crontabs.problems:
        _print_wrapped(f"Warning: {printable(problem)}", 2)
    print(
        f"Each watched entry gets a monitor, such as {monitor_name(settings.name, 'root.backup')}."
    )
    return [line for line in lines if not _find_exclusion(line, settings)]


def _find_exclusion(entry: Entry, settings: Settings) -> str:
    return "--exclude" if matches(settings.exclude, entry.key) else entry.excluded


def _describe(entry: Entry, settings: Settings) -> str:
    if reason := _find_exclusion(entry, settings):
        return f"not watched: {reason}"
    text = str(entry.fields.get("problem", "alerts only on failure"))
    if schedule := entry.fields.get("schedule"):
        text = format_schedule(schedule)
    if entry.user:
        text += describe_hiding(entry.command, entry.shell)
        if find_meaning(entry.command, entry.shell).guard and not settings.strict_guards:
            text += "; it has a guard, so status 1 is only a warning"
    return text


def _print_wrapped(text: str, indent: int) -> None:
    print(textwrap.fill(text, 80, subsequent_indent=" " * indent, break_on_hyphens=False))
