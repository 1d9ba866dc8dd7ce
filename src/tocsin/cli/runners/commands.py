"""The ``tocsin runners`` commands, which register and list runners."""

import time
from functools import partial
from typing import Annotated, Any, TypeAlias

import typer
from rich.text import Text

from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Note, Server, note_body
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import (
    DetailView,
    ListTable,
    format_state,
    format_timestamp,
    print_json,
    print_json_lines,
    print_line,
    print_note,
    single_line,
)
from tocsin.cli.jobs.definition import split_commas
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.completion import name_completer
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.waiting import outlast_outage
from tocsin.cli.runners import tokens

app = create_command_group("Register and list the runners that execute commands.")

Name: TypeAlias = Annotated[
    str,
    typer.Argument(
        metavar="NAME", help="Name of the runner.", autocompletion=name_completer("/runners")
    ),
]


app.command("token")(tokens.create_token)
app.command("tokens")(tokens.list_tokens)
app.command("revoke-token")(tokens.revoke_token)


@app.command()
def add(
    name: Name,
    label: Annotated[
        list[str] | None, typer.Option(help="A label by which jobs select it; repeatable.")
    ] = None,
    allow_schedules: tokens.AllowSchedules = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Register a runner, and print its key once."""
    body = {"name": name, "labels": split_commas(label), "allow_schedules": allow_schedules}
    with errors_with_option_names({"name": "NAME", "labels": "--label"}):
        runner = call_api(server, "POST", "/runners", body=body)
    _print_key(runner, as_json=as_json)


@app.command("list")
def list_runners(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List runners."""
    runners = call_api(server, "GET", "/runners")["items"]
    if as_json:
        print_json_lines(runners)
        return
    table = ListTable(
        *("NAME", "STATUS", "VERSION", "LABELS", "RUNNING", "COMMANDS", "LAST SEEN"),
        flexible=("COMMANDS", "LABELS"),
        spare=("LAST SEEN",),
    )
    for runner in runners:
        table.add(
            runner["name"],
            _format_status(runner),
            runner["version"],
            ", ".join(runner["labels"]),
            str(len(runner["running"])),
            _format_commands(runner),
            format_relative_time(runner["last_seen_at"], now_ms()) or "never",
        )
    table.print("there are no runners; set up a host with 'tocsin runners token'")


@app.command()
def show(name: Name, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a runner, its commands and what it is running."""
    runner = call_api(server, "GET", resource_path("runners", name))
    if as_json:
        print_json(runner)
        return
    table = DetailView()
    table.add("Name", runner["name"])
    table.add("Status", _format_status(runner))
    table.add("Labels", ", ".join(runner["labels"]) or "none")
    allowed = f"allowed; its jobs are named {runner['name']}.COMMAND"
    table.add("Schedules", allowed if runner.get("allow_schedules") else "not allowed")
    if runner["last_seen_at"]:
        table.add("Last seen", format_timestamp(runner["last_seen_at"], now_ms()))
        table.add("Host", runner["hostname"])
        if clones := runner.get("clones"):
            table.add("Refused copies", ", ".join(clones))
        if offset := runner.get("clock_offset_ms"):
            table.add("Clock", f"{abs(offset) / 1_000:.1f} s {'ahead' if offset > 0 else 'behind'}")
        table.add("Version", runner["version"])
        table.add("Commands", _format_commands(runner) or "none")
    if runner.get("drained"):
        table.add("Drained", format_timestamp(runner["drained_at"], now_ms()))
    for index, line in enumerate(runner.get("config_error", "").splitlines()):
        table.add("" if index else "Rejected", Text(single_line(line), style="red"))
    for index, run in enumerate(runner["running"]):
        table.add("" if index else "Running", f"{run['job_name']}  {run['execution_id']}")
    table.print()


@app.command("label")
def set_labels(
    name: Name,
    labels: Annotated[
        list[str], typer.Argument(metavar="LABEL...", help="All its labels; '' for none.")
    ],
    server: Server = DEFAULT_SERVER,
) -> None:
    """Replace a runner's labels."""
    runner = call_api(
        server, "PATCH", resource_path("runners", name), body={"labels": split_commas(labels)}
    )
    print_note(f"labels of {name}: {', '.join(runner['labels']) or 'none'}")


@app.command("allow-schedules")
def set_allow_schedules(
    name: Name,
    off: Annotated[
        bool, typer.Option("--off", help="Withdraw it. Its jobs stay, and can be edited here.")
    ] = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Let the schedules in a runner's file become jobs."""
    call_api(server, "PATCH", resource_path("runners", name), body={"allow_schedules": not off})
    state = "no longer allowed" if off else "allowed"
    print_note(f"schedules in the file of {name} are {state}")


@app.command()
def rotate(name: Name, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Give a runner a new key, and print it. The old key stops working at once."""
    _print_key(call_api(server, "POST", resource_path("runners", name, "rotate")), as_json=as_json)


@app.command()
def drain(
    name: Name,
    wait: Annotated[
        bool, typer.Option("--wait", help="Return when its running commands have ended.")
    ] = False,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Give a runner no more work, and open no incident about it, until it is resumed."""
    runner = call_api(server, "POST", resource_path("runners", name, "drain"), body=note_body(note))
    if wait and runner["running"]:
        print_note(f"waiting for {', '.join(run['job_name'] for run in runner['running'])}")
    while wait and runner["running"]:
        time.sleep(1)
        read = partial(call_api, server, "GET", resource_path("runners", name))
        runner = outlast_outage(read, shown_by=f"tocsin runners show {name}")
    if as_json:
        print_json(runner)
        return
    print_line(f"drained {name}: {len(runner['running'])} running")
    print_note("Jobs that no other runner can take will miss their runs, and alert.")


@app.command()
def resume(name: Name, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Let a drained runner take work again."""
    runner = call_api(server, "POST", resource_path("runners", name, "resume"))
    if as_json:
        print_json(runner)
    else:
        print_line(f"resumed {name}, which is {runner['status']}")


@app.command()
def remove(name: Name, server: Server = DEFAULT_SERVER) -> None:
    """Remove a runner, its key and the jobs of its file. Its runs end as lost, but go on."""
    with connect(server) as client:
        jobs = client.pages("/jobs", limit=None, text=f"{name}.")
        defined = [job["name"] for job in jobs if job.get("managed_by") == name]
        client.call("DELETE", resource_path("runners", name))
    print_note(f"removed {name}")
    if defined:
        print_note(f"deleted the jobs of its file: {', '.join(defined)}")


def _format_status(runner: dict[str, Any]) -> Text:
    if runner.get("too_old"):
        return Text(f"{runner['status']}, too old", style="bold red")
    if runner.get("drained"):
        return Text(f"{runner['status']}, drained", style="yellow")
    status = format_state(runner["status"])
    return status.append(", file rejected", style="red") if runner.get("config_error") else status


def _format_commands(runner: dict[str, Any]) -> str:
    commands = runner["commands"]
    return ", ".join(["(any)", *commands] if runner["free_form"] else commands)


def _print_key(runner: dict[str, Any], *, as_json: bool) -> None:
    """Print only the key on standard output, so that it can be redirected to a file."""
    if as_json:
        print_json(runner)
        return
    print_note(f"the key of {runner['name']}, for 'tocsin runner --key-file FILE'; shown once:")
    print(runner["key"])
