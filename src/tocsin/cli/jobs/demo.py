"""The ``tocsin demo`` commands."""

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.display.output import Item, print_json, print_line, print_note
from tocsin.cli.remote.api import connect

app = create_command_group("Try a failure in the demonstration, or remove it.")


@app.command("fail")
def fail(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Make the demonstration's daily chain fail, so that you can repair it."""
    failure = _call(server, "POST", "/demo:fail")
    if as_json:
        print_json(failure)
        return
    print_line(f"{failure['job']} fails in a few seconds, and the jobs after it wait")
    print_line("To see the incident:  tocsin incidents list")
    print_line(f"To recover:           tocsin jobs repair {failure['job']} --wait")


@app.command("remove")
def remove(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Delete the demonstration's jobs, monitors and calendar for good.

    What you have created stays. So does an example that no longer has the tag 'demo', or that now
    has a target of yours.
    """
    removal = _call(server, "DELETE", "/demo")
    if as_json:
        print_json(removal)
    else:
        for resource in removal["removed"]:
            print_line(f"deleted {resource}")
        for resource, reason in removal["kept"].items():
            print_note(f"kept {resource}: {reason}")
        if not (removal["removed"] or removal["kept"]):
            print_line("this namespace has no demonstration")
    if removal["kept"]:
        raise CommandFailed("others need what was kept; change them, and run this command again")


def _call(server: str, method: str, path: str) -> Item:
    with connect(server) as client:
        response: Item = client.call(method, path)
        return response
