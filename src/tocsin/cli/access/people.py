"""The ``tocsin people`` commands, which invite, list, change and remove people."""

import sys
from functools import partial
from typing import Annotated, Any, TypeAlias

import typer

from tocsin.cli.access.direct import write_directly
from tocsin.cli.access.known_credentials import (
    DryRun,
    Revoke,
    ask_to_revoke,
    print_credentials,
)
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    Server,
    ServerDatabase,
    Yes,
    complete_choices,
)
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import (
    Item,
    ListTable,
    format_state,
    print_json,
    print_json_lines,
    print_note,
)
from tocsin.cli.jobs.definition import split_commas, without_none
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.completion import complete_namespaces
from tocsin.domain.access.people import normalize_email
from tocsin.domain.access.permissions import ALL_NAMESPACES, ROLE_ACTIONS, Role

app = create_command_group("Invite, list and remove the people who sign in.")

_UNCHANGED = " (nothing was changed: --dry-run)"

Email: TypeAlias = Annotated[str, typer.Argument(metavar="EMAIL", help="The account's address.")]
_ROLE = typer.Option(
    "--role",
    metavar="ROLE",
    help=f"One of {', '.join(Role)}.",
    autocompletion=complete_choices(*Role),
)
RoleOption: TypeAlias = Annotated[str, _ROLE]
Namespaces: TypeAlias = Annotated[
    list[str] | None,
    typer.Option(
        "--namespace",
        metavar="NAME",
        help="Where the role applies, or '*' for all. Can be repeated.",
        autocompletion=complete_namespaces,
    ),
]
_LIMITS = "Limit a viewer or operator"
Tags: TypeAlias = Annotated[
    list[str] | None,
    typer.Option(
        "--tag",
        "-t",
        metavar="TAG",
        help="Only jobs and monitors with one of these tags. Can be repeated.",
        rich_help_panel=_LIMITS,
    ),
]
Actions: TypeAlias = Annotated[
    list[str] | None,
    typer.Option(
        "--action",
        metavar="ACTION",
        help="Only these actions, and read. Can be repeated.",
        autocompletion=complete_choices(*ROLE_ACTIONS[Role.OPERATOR]),
        rich_help_panel=_LIMITS,
    ),
]
ReadAll: TypeAlias = Annotated[
    bool | None,
    typer.Option(
        "--read-all/--no-read-all",
        help="Whether they see the jobs without those tags.",
        show_default="only if they are a viewer now",
        rich_help_panel=_LIMITS,
    ),
]


def _limits_body(tags: list[str] | None, actions: list[str] | None, read_all: bool | None) -> Item:
    return without_none(
        {"tags": tags or None, "actions": split_commas(actions), "read_all": read_all}
    )


@app.command()
def invite(
    email: Email,
    *,
    role: RoleOption,
    namespace: Namespaces = None,
    tag: Tags = None,
    action: Actions = None,
    read_all: ReadAll = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create an account, and print the link that sets its password."""
    body = without_none({"email": email, "role": role, "namespaces": namespace or None})
    body |= _limits_body(tag, action, read_all)
    _print_link(call_api(server, "POST", "/people", body=body), as_json=as_json)


@app.command()
def add(
    email: Email,
    *,
    role: RoleOption,
    namespace: Namespaces = None,
    tag: Tags = None,
    action: Actions = None,
    read_all: ReadAll = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Print a link with which an account of another team joins yours."""
    body = without_none({"role": role, "namespaces": namespace or None})
    body |= _limits_body(tag, action, read_all)
    offer = call_api(server, "POST", resource_path("people", email, "memberships"), body=body)
    _print_link({"name": email, **offer}, as_json=as_json)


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
            format_roles(person),
            person["sign_in"] + ("+app" if person.get("second_factor") else ""),
            format_state(person["status"]),
            format_relative_time(person["signed_in_at"], now_ms()) or "never",
        )
    table.print("there are no people; `tocsin people invite` creates an account")


@app.command()
def update(
    email: Email,
    *,
    role: Annotated[str | None, _ROLE] = None,
    namespace: Namespaces = None,
    tag: Tags = None,
    action: Actions = None,
    read_all: ReadAll = None,
    no_limits: Annotated[
        bool,
        typer.Option("--no-limits", help="Lift the limits not given.", rich_help_panel=_LIMITS),
    ] = False,
    revoke: Revoke = None,
    dry_run: DryRun = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Change an account's role in the namespaces in which you are an admin.

    --role viewer@data changes only that membership, and --role none@data ends it.
    --namespace replaces the list of namespaces. Limits stay unless you change them.
    """
    name, at, where = (role or "").partition("@")
    change = {"roles": {where: None if name == "none" else name}} if at else {"role": role}
    body = without_none({**change, "namespaces": namespace or None})
    body |= {"tags": None, "actions": None} if no_limits else {}
    body |= _limits_body(tag, action, read_all)
    send = partial(call_api, server, "PATCH", resource_path("people", email), body=body)
    if not dry_run and _may_ask(revoke, yes=yes, as_json=as_json):
        revoke = ask_to_revoke(
            _list_known(send(params={"dry_run": True})),
            revoke=revoke,
            otherwise="Change the role, and keep them valid?",
        )
    person = send(params={"dry_run": True} if dry_run else {"revoke": True} if revoke else {})
    if as_json:
        print_json(person)
        return
    verb, note = ("would be", _UNCHANGED) if dry_run else ("is now", "")
    print_note(f"{person['name']} {verb} {format_roles(person)}{note}")
    print_credentials(person.get("credentials"), dry_run=dry_run)


@app.command()
def reset(email: Email, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Print a new link that sets an account's password."""
    _print_link(
        call_api(server, "POST", f"{resource_path('people', email)}/reset"), as_json=as_json
    )


@app.command("reset-second-factor")
def reset_second_factor(email: Email, server: Server = DEFAULT_SERVER) -> None:
    """Remove an account's authenticator app and recovery codes."""
    call_api(server, "POST", resource_path("people", email, "reset-second-factor"))
    print_note(f"{email} now has no second factor; their password stays valid")


@app.command()
def recover(email: Email, database: ServerDatabase = None) -> None:
    """Create a reset link directly in the database.

    It also removes the account's second factor. The audit log records both.
    """
    from tocsin.node.recovery import make_reset_link

    link = write_directly(database, "the reset", lambda settings: make_reset_link(settings, email))
    print_note(f"any second factor is removed; this link sets the password of {email}, once:")
    print(link)


@app.command()
def remove(
    person: Annotated[str, typer.Argument(metavar="PERSON", help="Email address, name or id.")],
    *,
    revoke: Revoke = None,
    revoke_keys: Annotated[
        bool | None,
        typer.Option(
            "--revoke-keys/--keep-keys",
            help="The same, but only for the keys that they made.",
        ),
    ] = None,
    dry_run: DryRun = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Remove a person from the namespaces in which you are an admin."""
    with connect(server) as client:
        found = client.call("GET", resource_path("people", person))
        if dry_run:
            _print_preview(found, _list_sign_ins(found, person), as_json=as_json)
            return
        if _may_ask(revoke or revoke_keys, yes=yes, as_json=as_json):
            ask = partial(ask_to_revoke, otherwise="Remove the person, and keep them valid?")
            if revoke or revoke_keys is None:
                revoke = ask(_list_known(found), revoke=revoke)
            if revoke_keys and not revoke:
                ask(_list_keys(found), revoke=True)
        sign_ins = _list_sign_ins(found, person)
        ref = found["id"] if len(sign_ins) == 1 else person
        params = {"revoke_keys": bool(revoke_keys)} | ({"revoke": True} if revoke else {})
        result = client.call("DELETE", resource_path("people", ref), params=params)
    if as_json:
        print_json(result)
        return
    count, name = result["ended"], _format_name(sign_ins)
    if result.get("deleted", True):
        noun = "session" if count == 1 else "sessions"
        print_note(f"removed {name}, and ended {count} {noun}")
    elif namespaces := _format_namespaces(sign_ins):
        print_note(f"removed {name} from {namespaces}")
        print_note("they keep their roles outside your namespaces")
    else:
        print_note(f"{name} had already left your namespaces")
    for key in result["revoked_keys"]:
        print_note(f"revoked their key {key['name']}")
    for key in result["keys"]:
        print_note(f"their key {key['name']} stays valid: tocsin keys revoke {key['prefix']}")
    print_credentials(result.get("credentials"))
    if any(sign_in["sign_in"] == "sso" and sign_in["roles"] for sign_in in sign_ins):
        print_note("their next sign-in restores their roles unless you change them at the provider")


def _may_ask(revoke: bool | None, *, yes: bool, as_json: bool) -> bool:
    """A script that has made its choice and reads JSON is not asked, even at a terminal."""
    return sys.stdin.isatty() and not yes and not (revoke and as_json)


def _list_sign_ins(found: Item, ref: str) -> list[Item]:
    """Return what a removal covers: an address names both an account and single sign-on."""
    other = found.get("other_sign_in")
    return (
        [found, other]
        if other and normalize_email(ref) == normalize_email(found["email"])
        else [found]
    )


def _list_known(person: Item) -> list[Item]:
    return list((person.get("credentials") or {}).get("held", ()))


def _list_keys(person: Item) -> list[Item]:
    return [{**key, "kind": "key", "effect": "programs that use it fail"} for key in person["keys"]]


def _print_preview(found: Item, sign_ins: list[Item], *, as_json: bool) -> None:
    if as_json:
        print_json(found)
        return
    name = _format_name(sign_ins)
    if namespaces := _format_namespaces(sign_ins):
        print_note(f"would remove {name} from {namespaces}{_UNCHANGED}")
    else:
        print_note(f"{name} has no role in your namespaces{_UNCHANGED}")
    print_credentials(found["credentials"], dry_run=True)


def _format_name(sign_ins: list[Item]) -> str:
    name = str(sign_ins[0]["name"])
    return f"{name} (account and single sign-on)" if len(sign_ins) > 1 else name


def _format_namespaces(sign_ins: list[Item]) -> str:
    names = sorted({name for sign_in in sign_ins for name in sign_in["roles"]})
    return "all namespaces" if ALL_NAMESPACES in names else ", ".join(names)


def format_roles(person: Item) -> str:
    """List a person's roles with their limits, such as ``operator@shop/support``."""
    return ", ".join(map(_format_membership, person["memberships"])) or "none"


def _format_membership(membership: Item) -> str:
    tags, actions = membership["tags"], membership["actions"]
    text = f"{membership['role']}@{membership['namespace']}" + (
        f"/{'+'.join(tags)}" if tags else ""
    )
    return text + (
        f" (only {' '.join(actions)})" if actions and membership["role"] != "viewer" else ""
    )


def _print_link(person: dict[str, Any], *, as_json: bool) -> None:
    """Print only the link on standard output, so that it can be piped."""
    if as_json:
        print_json(person)
        return
    expiry = format_relative_time(person["link_expires_at"], now_ms())
    print_note(f"send this link to {person['name']} ({format_roles(person)})")
    print_note(f"it works once, and expires {expiry}:")
    print(person["link"])
