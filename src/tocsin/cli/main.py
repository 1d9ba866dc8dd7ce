"""The ``tocsin`` entry point, which registers all commands.

Commands import their dependencies lazily, so ``tocsin --help`` and the client commands never load
the engine, the database or the web framework.
"""

import os
import sys
from collections.abc import Sequence
from functools import cache
from typing import Annotated, Any

import typer

from tocsin.cli.access import audit, keys, limits, login, namespaces, people, secrets, sessions
from tocsin.cli.alerts import incidents
from tocsin.cli.alerts import settings as alert_settings
from tocsin.cli.apply import command as apply_command
from tocsin.cli.apply import export
from tocsin.cli.calendars import commands as calendars
from tocsin.cli.cluster import members, nodes, status
from tocsin.cli.common.groups import HELP_OPTIONS, AliasGroup, hide_flag_metavars
from tocsin.cli.common.identity import clear_identity_options, set_identity_options
from tocsin.cli.common.identity_options import (
    Key,
    Namespace,
    add_identity_options,
    with_identity_options,
)
from tocsin.cli.common.repeats import add_repeat_warnings
from tocsin.cli.common.running import run_command
from tocsin.cli.common.short_help import add_short_help
from tocsin.cli.discover import command as discover
from tocsin.cli.exec import command as exec_command
from tocsin.cli.executions import commands as executions
from tocsin.cli.host import config, database, doctor, migrate, runner, serve, version
from tocsin.cli.imports import import_command
from tocsin.cli.jobs import commands as jobs
from tocsin.cli.jobs.undone import undone
from tocsin.cli.monitors import commands as monitors
from tocsin.cli.pools import commands as pools
from tocsin.cli.rehearse import command as rehearse
from tocsin.cli.reliability import command as reliability
from tocsin.cli.runners import commands as runners
from tocsin.cli.sources import commands as sources
from tocsin.cli.watch import command as watch
from tocsin.standalone.runner.options import HELP as RUNNER_HELP

EPILOG = (
    "Exit codes: 0 done · 1 failed · 2 wrong usage or a refused definition · "
    "3 server not reachable · 4 not found · 5 conflict · 6 not allowed · "
    "7 apply --check: something differs · 130 interrupted by Ctrl-C"
)

_SERVER_PANEL = "Server commands"
_CLIENT_PANEL = "Client commands"


class _RootGroup(AliasGroup):
    """The top-level command group, which builds the ``serve`` command only when it is used."""

    def resolve_command(self, ctx: Any, args: list[str]) -> tuple[Any, Any, list[str]]:
        name, command, rest = super().resolve_command(ctx, args)
        return name, serve.build_serve_command() if name == "serve" else command, rest


app = typer.Typer(
    cls=_RootGroup,
    help="Tocsin runs jobs on schedule, monitors cron jobs, and alerts you when they fail.",
    epilog=EPILOG,
    no_args_is_help=True,
    pretty_exceptions_enable=False,
    rich_markup_mode="rich",
    context_settings={"help_option_names": HELP_OPTIONS},
)


def _print_version(requested: bool) -> None:
    if requested:
        version.version()
        raise typer.Exit


@app.callback()
def _handle_global_options(
    _version: Annotated[
        bool,
        typer.Option(
            "--version", help="Print the version.", is_eager=True, callback=_print_version
        ),
    ] = False,
    server: Annotated[
        str | None,
        typer.Option("--server", help="URL of the server. Also accepted after the command."),
    ] = None,
    key: Key = None,
    namespace: Namespace = None,
) -> None:
    clear_identity_options()
    set_identity_options({"key": key, "namespace": namespace})
    if server is not None:
        # The default of each command's --server.
        os.environ["TOCSIN_SERVER"] = server


app.command("serve", help=serve.HELP, rich_help_panel=_SERVER_PANEL)(serve.serve_placeholder)
app.command("runner", help=RUNNER_HELP, rich_help_panel=_SERVER_PANEL)(runner.runner)
app.command("migrate", rich_help_panel=_SERVER_PANEL)(migrate.migrate)
app.command("doctor", rich_help_panel=_SERVER_PANEL)(with_identity_options(doctor.doctor))
app.add_typer(database.app, name="database", rich_help_panel=_SERVER_PANEL)
app.add_typer(config.app, name="config", rich_help_panel=_SERVER_PANEL)
app.command("version", rich_help_panel=_SERVER_PANEL)(version.version)
for _name, _group in {
    "jobs": jobs.app,
    "monitors": monitors.app,
    "sources": sources.app,
    "watch": watch.app,
    "executions": executions.app,
    "runners": runners.app,
    "incidents": incidents.app,
    **alert_settings.GROUPS,
    "calendars": calendars.app,
    "pools": pools.app,
    "secrets": secrets.app,
    "signing": secrets.signing_app,
    "cluster": members.app,
    "nodes": nodes.app,
    "people": people.app,
    "keys": keys.app,
    "sessions": sessions.app,
    "limits": limits.app,
}.items():
    app.add_typer(add_identity_options(_group), name=_name, rich_help_panel=_CLIENT_PANEL)
app.command("exec", rich_help_panel=_CLIENT_PANEL, context_settings=exec_command.CONTEXT)(
    with_identity_options(exec_command.exec_command)
)
app.command("apply", rich_help_panel=_CLIENT_PANEL)(with_identity_options(apply_command.apply))
app.command("import", rich_help_panel=_CLIENT_PANEL)(import_command.import_command)
app.command("export", rich_help_panel=_CLIENT_PANEL)(with_identity_options(export.export))
app.command("discover", rich_help_panel=_CLIENT_PANEL)(discover.discover)
app.command("rehearse", rich_help_panel=_CLIENT_PANEL)(with_identity_options(rehearse.rehearse))
app.command("reliability", rich_help_panel=_CLIENT_PANEL)(
    with_identity_options(reliability.reliability)
)
app.command("status", rich_help_panel=_CLIENT_PANEL)(with_identity_options(status.status))
app.command("undone", rich_help_panel=_CLIENT_PANEL)(with_identity_options(undone))
app.command("namespaces", rich_help_panel=_CLIENT_PANEL)(
    with_identity_options(namespaces.namespaces)
)
app.command("audit", rich_help_panel=_CLIENT_PANEL)(with_identity_options(audit.audit))
app.command("login", rich_help_panel=_CLIENT_PANEL)(login.login)
app.command("logout", rich_help_panel=_CLIENT_PANEL)(login.logout)
app.command("whoami", rich_help_panel=_CLIENT_PANEL)(with_identity_options(login.whoami))


@app.command("help", rich_help_panel=_CLIENT_PANEL)
def _show_help(
    words: Annotated[
        list[str] | None, typer.Argument(metavar="COMMAND...", help="Such as: channels set.")
    ] = None,
) -> None:
    """Show the help of a command."""
    # Only names are passed on, so that a command cannot take --help as a value and run.
    command, path = _build_root_command(), []
    for word in words or ():
        if word.startswith("-") or not hasattr(command, "commands"):
            break
        path.append(word)
        command = command.get_command(None, word)
    raise typer.Exit(run([*path, "--help"]))


def main() -> None:
    """Run the command given in ``sys.argv`` and exit with its exit code."""
    sys.exit(run(sys.argv[1:]))


def run(args: Sequence[str]) -> int:
    """Run a command and return its exit code."""
    return run_command(_build_root_command(), args)


@cache
def _build_root_command() -> Any:
    command = typer.main.get_command(app)
    hide_flag_metavars(command)
    add_repeat_warnings(command)
    add_short_help(command)
    return command
