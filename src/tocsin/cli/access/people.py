"""The ``tocsin people`` commands, which invite, list, change and remove people."""

import sys
from typing import Annotated, Any, TypeAlias

import typer

from tocsin.cli.access.direct import write_directly
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    Server,
    ServerDatabase,
    complete_choices,
)
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import (
    ListTable,
    format_state,
    print_json,
    print_json_lines,
    print_note,
)
from tocsin.cli.jobs.definition import without_none
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.completion import complete_namespaces
from tocsin.domain.access.permissions import Role

app = create_command_group("Invite, list and remove the people who sign in.")

Email: TypeAlias = Annotated[str, typer.Argument(metavar="EMAIL", help="The account's address.")]
RoleOption: TypeAlias = Annotated[
    str,
    typer.Option(
        "--role",
        metavar="ROLE",
        help=f"One of {', '.join(Role)}.",
        autocompletion=complete_choices(*Role),
    ),
]
Namespaces: TypeAlias = Annotated[
    list[str] | None,
    typer.Option(
        "--namespace",
        metavar="NAME",
        help="Where the role applies, or '*' for all. Can be repeated.",
        autocompletion=complete_namespaces,
    ),
]


@app.command()
def invite(
    email: Email,
    role: RoleOption,
    namespace: Namespaces = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create an account, and print the link that sets its password."""
    body = without_none({"email": email, "role": role, "namespaces": namespace or None})
    _print_link(call_api(server, "POST", "/people", body=body), as_json=as_json)


@app.command("list")
def list_people(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List accounts, and the people from single sign-on."""
    people = call_api(server, "GET", "/people")["items"]
    if as_json:
        print_json_lines(people)
        return
    table = ListTable(
        *("PERSON", "ROLES", "SIGN-IN", "STATUS", "LAST SIGN-IN"),
        flexible=("ROLES", "PERSON"),
        spare=("LAST SIGN-IN",),
    )
    for person in people:
        name, email = person["name"], person["email"]
        table.add(
            name if email in {None, name} else f"{name} ({email})",
            _format_roles(person),
            person["sign_in"],
            format_state(person["status"]),
            format_relative_time(person["signed_in_at"], now_ms()) or "never",
        )
    table.print("there are no people; `tocsin people invite` creates an account")


@app.command()
def update(
    email: Email,
    role: RoleOption,
    namespace: Namespaces = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Change an account's role, at once. --namespace replaces its namespaces."""
    body = without_none({"role": role, "namespaces": namespace or None})
    person = call_api(server, "PATCH", resource_path("people", email), body=body)
    if as_json:
        print_json(person)
    else:
        print_note(f"{person['name']} is now {_format_roles(person)}")


@app.command()
def reset(email: Email, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Print a new link that sets an account's password."""
    _print_link(
        call_api(server, "POST", f"{resource_path('people', email)}/reset"), as_json=as_json
    )


@app.command()
def recover(email: Email, database: ServerDatabase = None) -> None:
    """Create a reset link directly in the database. The audit log records it."""
    from tocsin.node.recovery import make_reset_link

    link = write_directly(database, "the reset", lambda settings: make_reset_link(settings, email))
    print_note(f"this link sets the password of {email}, once:")
    print(link)


@app.command()
def remove(
    person: Annotated[str, typer.Argument(metavar="PERSON", help="Email address, name or id.")],
    revoke_keys: Annotated[
        bool | None,
        typer.Option(
            "--revoke-keys/--keep-keys",
            help="What happens to the keys that they made. Default: ask in a terminal, else keep.",
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Remove a person, and end their sessions."""
    with connect(server) as client:
        found = client.call("GET", resource_path("people", person))
        if revoke_keys is None and found["keys"] and sys.stdin.isatty():
            names = ", ".join(key["name"] for key in found["keys"])
            revoke_keys = typer.confirm(f"Also revoke the keys that they made ({names})?", err=True)
        path = resource_path("people", found["id"])
        result = client.call("DELETE", path, params={"revoke_keys": bool(revoke_keys)})
    if as_json:
        print_json(result)
        return
    count = result["ended"]
    print_note(f"removed {found['name']}, and ended {count} session{'s' * (count != 1)}")
    for key in result["revoked_keys"]:
        print_note(f"revoked their key {key['name']}")
    for key in result["keys"]:
        print_note(f"their key {key['name']} stays valid: tocsin keys revoke {key['prefix']}")
    if found["sign_in"] == "sso":
        print_note("they can sign in again unless you disable them at the provider")


def _format_roles(person: dict[str, Any]) -> str:
    return ", ".join(f"{role}@{name}" for name, role in person["roles"].items()) or "none"


def _print_link(person: dict[str, Any], *, as_json: bool) -> None:
    """Print only the link on standard output, so that it can be piped."""
    if as_json:
        print_json(person)
        return
    expiry = format_relative_time(person["link_expires_at"], now_ms())
    print_note(f"send this link to {person['name']} ({_format_roles(person)})")
    print_note(f"it works once, and expires {expiry}:")
    print(person["link"])
