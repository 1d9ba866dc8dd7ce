"""The command line of ``tocsin runner adopt``, and what it prints."""

from __future__ import annotations

import argparse
import fcntl
import os
import textwrap
import time
from collections.abc import Sequence
from pathlib import Path

from tocsin.standalone.adopt.handover import back_up, move_to_cron, move_to_runner
from tocsin.standalone.adopt.plan import CrontabPlan, Line, plan_adoption
from tocsin.standalone.adopt.server import Server
from tocsin.standalone.adopt.undo_plan import plan_undo
from tocsin.standalone.cron.crontabs import is_cron_running
from tocsin.standalone.repeats import warn_about_repeats
from tocsin.standalone.runner.addresses import find_servers
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.environment import load_variables
from tocsin.standalone.runner.failure import Failed, run_command
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.installer import ask, printable
from tocsin.standalone.runner.journal import ConnectionSettings
from tocsin.standalone.runner.parser import create_parser
from tocsin.standalone.runner.schedules import read_schedules
from tocsin.standalone.runner.server import Unavailable
from tocsin.standalone.runner.setup import Setup, add_setup_options
from tocsin.standalone.runner.templates import CONFIG, KEY, UNIT, unit_allows_http


def main(args: Sequence[str]) -> int:
    """Move this host's crontabs, and return the exit status."""
    options = _build_parser().parse_intermixed_args(args)
    return run_command("runner adopt", lambda: _undo(options) if options.undo else _adopt(options))


def _build_parser() -> argparse.ArgumentParser:
    parser = create_parser(
        prog="tocsin runner adopt",
        description="Move the lines of this host's crontabs to Tocsin. It shows them and asks "
        "first. With --server, --token or --allow-any-command, it begins with "
        "'tocsin runner setup'.",
    )
    add = parser.add_argument
    add(
        "crontabs",
        metavar="CRONTAB",
        nargs="*",
        help="A user's name, /etc/crontab, or the path of a file in /etc/cron.d. Default: all "
        "that belong to no package.",
    )
    add("--undo", action="store_true", help="Give the moved lines back to cron.")
    add(
        "--accept",
        metavar="NAME",
        action="append",
        default=[],
        help="Move this line despite the hidden failure, difference or owner that is shown for it.",
    )
    add("--yes", action="store_true", help="Do not ask.")
    add(
        "--notify-output",
        metavar="CHANNEL",
        action="append",
        default=[],
        help="Send what commands print to this channel, and no longer to their user's mailbox.",
    )
    add(
        "--set",
        metavar="NAME=VALUE",
        action="append",
        type=_parse_assignment,
        default=[],
        help="Set a variable for the lines that move now.",
    )
    add_setup_options(parser)
    return parser


def _parse_assignment(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not (name and equals):
        raise argparse.ArgumentTypeError("must be NAME=VALUE, such as LANG=C.UTF-8")
    return name, value


def _adopt(options: argparse.Namespace) -> None:
    if options.server or options.token or options.name or options.allow_any_command is not None:
        Setup(options).run()
    files = _lock_files()
    for path in files.errors.keys() - {str(files.handover_mark)}:
        raise ConfigError(f"{path}: {files.errors[path]}")
    server = _connect(options, files)
    warn_about_repeats(f"--set {name}" for name, _ in options.set)
    choices = {"variables": dict(options.set), "notify_output": options.notify_output}
    plans = plan_adoption(options.crontabs, choices, files, server)
    for plan in plans:
        for line in plan.lines:
            line.require_consent(options.accept)
    _print_plans(plans, moves="becomes the job {}", stays="stays in cron", runner=server.runner)
    lines = [line for plan in plans for line in plan.moving]
    if lines:
        print("While Tocsin cannot be reached, their runs wait, and may start up to 5 minutes")
        print("late (30 seconds for a frequent line or a reboot). After that they are left out.")
    question = f"Move {_count(lines)} to Tocsin?" if lines else "Remove the paused jobs?"
    if changed := _approve(plans, files, None if options.yes else question):
        starts_at = move_to_runner(changed, files, server)
        if moved := _print_failures(lines, "stays in cron"):
            print(f"Tocsin runs {_count(moved)} from {_clock_time(starts_at)}, instead of cron.")
            print(f"The commands are in {files.directory}/cron-*.toml.")
            print("To go back: sudo tocsin runner adopt --undo")
    if left := [
        line
        for plan in plans
        for line in plan.lines
        if line.has_misleading_status and line.obstacle
    ]:
        print(
            f"Cron still runs {_count(left)} with hidden failures or a guard, "
            "unmonitored unless you watch this host."
        )
    _finish(plans, files)


def _undo(options: argparse.Namespace) -> None:
    if options.allow_any_command is not None:
        raise ConfigError("--undo does not change --allow-any-command; use 'tocsin runner setup'")
    files = _lock_files()
    if not is_cron_running():
        raise Failed("cron is not running, so nothing would run the lines; start it first")
    plans = plan_undo(options.crontabs, files)
    try:
        server = _connect(options, files)
        statuses = server.call("check", {"schedules": read_schedules(files)})["stored"]
    except (ConfigError, Failed, Unavailable) as error:
        server, statuses = None, {}
        print(f"Without the server, paused jobs return too, and the others may alert: {error}")
    for plan in plans:
        for line in plan.moving:
            in_file = files.config.commands[line.command].job.get("paused")
            is_paused = in_file or statuses.get(line.command) == "paused"
            if is_paused and not line.has_returned and line.command not in plan.staged:
                line.differences = ["its job is paused, and cron would run it", *line.differences]
                line.require_consent(options.accept)
    _print_plans(plans, moves="returns to cron", stays="stays as it is")
    lines = [line for plan in plans for line in plan.moving]
    question = f"Give {_count(lines)} back to cron?"
    if changed := _approve(plans, files, None if options.yes else question):
        starts_at = move_to_cron(changed, files, server)
        if moved := _print_failures(lines, "stays in Tocsin"):
            print(f"Cron runs {_count(moved)} again from {_clock_time(starts_at)}.")
    _finish(plans, files)


def _connect(options: argparse.Namespace, files: ConfigFiles) -> Server:
    load_variables(files.path)
    allow_http = options.allow_http or unit_allows_http(Path(UNIT))
    addresses = find_servers(options.server, files.config.servers, allow_http=allow_http)
    return Server(ConnectionSettings(addresses, "", KEY))


def _finish(plans: Sequence[CrontabPlan], files: ConfigFiles) -> None:
    if failed := [line for plan in plans for line in plan.lines if line.failed]:
        raise Failed(f"{_count(failed)} could not be moved")
    files.handover_mark.unlink(missing_ok=True)  # An earlier command may have left it.


def _lock_files() -> ConfigFiles:
    """Read the runner's files, and keep other adoptions away until this process ends."""
    if not Path(CONFIG).exists():
        raise ConfigError("this host has no runner; pass --server URL --token TOKEN")
    try:
        fcntl.flock(os.open(Path(CONFIG).parent, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Failed("this command is already running; wait until it has ended") from None
    files = ConfigFiles(Path(CONFIG))
    files.reload()
    return files


def _approve(
    plans: Sequence[CrontabPlan], files: ConfigFiles, question: str | None
) -> list[CrontabPlan]:
    """Ask the user and make the backup; return the plans that change something."""
    changed = [plan for plan in plans if plan.staged or any(line.command for line in plan.lines)]
    if not changed:
        print("There is nothing to move.")
        return []
    if question and not ask(question):
        raise Failed("nothing was moved; reply y, or pass --yes")
    print(f"Saved a backup in {back_up(changed, files)}", flush=True)
    return changed


def _print_plans(plans: Sequence[CrontabPlan], *, moves: str, stays: str, runner: str = "") -> None:
    for plan in plans:
        if plan.obstacle or plan.lines:
            print(f"\n{printable(str(plan.crontab))}")
        if plan.obstacle:
            _print_outcome(f"{stays}: {plan.obstacle}")
        for line in plan.lines:
            outcome = "; ".join([moves.format(f"{runner}.{line.command}"), *line.differences])
            _print_line(line, f"{stays}: {line.obstacle}" if line.obstacle else outcome)
    print()


def _print_failures(lines: Sequence[Line], outcome: str) -> list[Line]:
    """Print the lines that did not move as planned, and return the others."""
    for line in lines:
        if line.failed:
            _print_line(line, f"{outcome}: {line.obstacle}")
    return [line for line in lines if not line.failed]


def _print_line(line: Line, outcome: str) -> None:
    print(f"{line.number or '':4}  {printable(line.text)}")
    _print_outcome(outcome)


def _print_outcome(text: str) -> None:
    lines = textwrap.wrap(printable(text), 70, break_long_words=False, break_on_hyphens=False)
    print("      -> " + "\n         ".join(lines))


def _count(lines: Sequence[Line]) -> str:
    return "1 line" if len(lines) == 1 else f"{len(lines)} lines"


def _clock_time(seconds: int) -> str:
    return time.strftime("%H:%M", time.localtime(seconds))
