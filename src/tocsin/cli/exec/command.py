"""The Typer definition of ``tocsin exec``.

It is used only to show help, or if global options precede ``exec``. Otherwise
``standalone.exec.options`` parses the same options without Typer, to start faster.
"""

from typing import Annotated

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.identity import get_identity_option
from tocsin.cli.common.number_options import EXPECT_HELP, USUAL_HELP
from tocsin.cli.common.parameters import DEFAULT_SERVER, Server, complete_zones
from tocsin.cli.jobs.definition import without_none

MONITOR = "Monitor"


def exec_command(
    *,
    command: Annotated[
        list[str] | None, typer.Argument(metavar="COMMAND", help="The command and its arguments.")
    ] = None,
    monitor: Annotated[
        str | None,
        typer.Option(metavar="NAME", help="Name or id of the monitor.", rich_help_panel=MONITOR),
    ] = None,
    cron: Annotated[
        str | None,
        typer.Option(
            metavar="EXPR",
            help="Expected schedule, as a cron expression. Creates or updates the monitor.",
            rich_help_panel=MONITOR,
        ),
    ] = None,
    oncalendar: Annotated[
        str | None,
        typer.Option(
            metavar="EXPR",
            help="The same as a systemd OnCalendar expression.",
            rich_help_panel=MONITOR,
        ),
    ] = None,
    every: Annotated[
        str | None,
        typer.Option(
            metavar="DURATION",
            help="Expected interval. Creates or updates the monitor.",
            rich_help_panel=MONITOR,
        ),
    ] = None,
    timezone: Annotated[
        str | None,
        typer.Option(
            "--timezone",
            "--tz",
            metavar="ZONE",
            autocompletion=complete_zones,
            help="Time zone of the schedule. Default: this machine's.",
            rich_help_panel=MONITOR,
        ),
    ] = None,
    grace: Annotated[
        str | None,
        typer.Option(
            metavar="DURATION", help="How late the start may be.", rich_help_panel=MONITOR
        ),
    ] = None,
    success_codes: Annotated[
        list[str] | None,
        typer.Option(
            metavar="CODES", help="Exit codes to report as success besides 0, such as 1,24."
        ),
    ] = None,
    expect: Annotated[
        list[str] | None, typer.Option(metavar="BOUND", help=EXPECT_HELP, rich_help_panel=MONITOR)
    ] = None,
    usual: Annotated[
        list[str] | None, typer.Option(metavar="NAME", help=USUAL_HELP, rich_help_panel=MONITOR)
    ] = None,
    failure_keyword: Annotated[
        list[str] | None,
        typer.Option(
            metavar="TEXT", help="Output that marks a failure; repeatable.", rich_help_panel=MONITOR
        ),
    ] = None,
    success_keyword: Annotated[
        list[str] | None,
        typer.Option(
            metavar="TEXT", help="Output that marks a success; repeatable.", rich_help_panel=MONITOR
        ),
    ] = None,
    no_output: Annotated[
        bool, typer.Option("--no-output", help="Do not report the command's output.")
    ] = False,
    no_background: Annotated[
        bool,
        typer.Option(
            "--no-background", help="Leave no process behind to retry undelivered reports."
        ),
    ] = False,
    send_kept: Annotated[
        bool, typer.Option("--send-kept", help="Send undelivered reports and exit.")
    ] = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Run a command, and report its start and its end to a monitor.

    Output, signals and exit status pass through. The command runs even if the server is
    unreachable; a background process then retries the reports. Status 0 is a success whatever the
    output says, unless --expect or a keyword checks it.

    tocsin exec --monitor backup --cron "0 2 * * *" -- /opt/backup.sh --all
    """
    from tocsin.standalone.exec.options import ExecOptions
    from tocsin.standalone.exec.wrapper import run

    if not command and not send_kept:
        raise usage_error("say what to run: tocsin exec --monitor NAME -- COMMAND")
    options = {
        "--monitor": monitor,
        "--cron": cron,
        "--every": every,
        "--oncalendar": oncalendar,
        "--success-codes": ",".join(success_codes) if success_codes else None,
        "--timezone": timezone,
        "--grace": grace,
        "--server": server,
        "--key": get_identity_option("key"),
        "--namespace": get_identity_option("namespace"),
    }
    values = without_none(options)
    flags = {"--no-output": no_output, "--no-background": no_background}
    switches = {name for name, given in flags.items() if given}
    checks = {
        "--expect": expect,
        "--usual": usual,
        "--failure-keyword": failure_keyword,
        "--success-keyword": success_keyword,
    }
    raise typer.Exit(run(ExecOptions(values, switches, command or [], without_none(checks))))
