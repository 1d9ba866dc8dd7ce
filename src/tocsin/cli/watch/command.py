"""The ``tocsin watch`` commands."""

import signal
import sys
from pathlib import Path
from typing import Annotated

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.identity import get_identity_option
from tocsin.cli.common.parameters import DEFAULT_SERVER, Server, complete_zones

app = create_command_group("Monitor every job of another scheduler.")


@app.command("host", context_settings={"allow_extra_args": True, "ignore_unknown_options": True})
def watch_host(context: typer.Context) -> None:
    """Monitor this host's crontabs and systemd timers, without editing them."""
    from tocsin.standalone.watch.command import main

    given = {name: get_identity_option(name) for name in ("key", "namespace")}
    options = (f"--{name}={value}" for name, value in given.items() if value)
    raise typer.Exit(main([*options, *context.args]))


@app.command("kubernetes")
def watch_kubernetes(
    *,
    name: Annotated[
        str, typer.Option("--name", help="Name of the source. Each cluster needs its own.")
    ] = "kubernetes",
    kubeconfig: Annotated[
        Path | None,
        typer.Option(
            "--kubeconfig",
            help="By default KUBECONFIG, ~/.kube/config or the pod's service account.",
        ),
    ] = None,
    context: Annotated[
        str | None, typer.Option("--context", help="The kubeconfig's context to use.")
    ] = None,
    kube_namespace: Annotated[
        str | None,
        typer.Option("--kube-namespace", help="Watch only this namespace of the cluster."),
    ] = None,
    timezone: Annotated[
        str,
        typer.Option(
            "--timezone",
            help="The controller manager's time zone, for CronJobs without timeZone.",
            autocompletion=complete_zones,
        ),
    ] = "UTC",
    interval: Annotated[
        str, typer.Option("--interval", help="How often to contact the server: 1s to 10m.")
    ] = "15s",
    exclude: Annotated[
        list[str] | None,
        typer.Option(
            "--exclude", help="Ignore NAMESPACE.NAME; a pattern such as 'test.*'. Repeatable."
        ),
    ] = None,
    log_lines: Annotated[
        int,
        typer.Option(
            "--log-lines",
            min=0,
            max=1_000,
            help="Send this many last log lines of a failed container.",
        ),
    ] = 0,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Give every CronJob a monitor, and report its runs until stopped."""
    from tocsin.domain.duration import parse_duration
    from tocsin.domain.extras import install_command, is_installed
    from tocsin.domain.instant import MINUTE, SECOND
    from tocsin.domain.schedule.zones import zone_offsets

    try:
        period = parse_duration(interval)
    except ValueError as error:
        raise usage_error(f"--interval: {error}") from None
    if not SECOND <= period <= 10 * MINUTE:
        raise usage_error(f"--interval: {interval} is not between 1s and 10m")
    try:
        zone_offsets(timezone)
    except ValueError as error:
        raise usage_error(f"--timezone: {error}") from None
    if not is_installed("kubernetes"):
        hint = f"Add it with: {install_command('kubernetes')}"
        raise usage_error("this command needs the extra kubernetes", hint=hint)
    from tocsin.cli.watch.kubernetes.connection import Connection
    from tocsin.cli.watch.kubernetes.watcher import watch
    from tocsin.cli.watch.reporter import Reporter, WatcherClient

    api = Connection(kubeconfig, context)
    # The first process of a container ignores a signal that it has no handler for.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with WatcherClient(server) as client:
        reporter = Reporter(client, name, kind="kubernetes", interval=period, exclude=exclude or ())
        watch(api, reporter, namespace=kube_namespace, timezone=timezone, log_lines=log_lines)
