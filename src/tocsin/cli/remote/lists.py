"""Commands that change many jobs or monitors, which are given by name or selected by tag."""

import sys
import textwrap
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, NoReturn, Self, TypeAlias

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.common.times import format_time_span, now_ms
from tocsin.cli.display.output import (
    Item,
    error_console,
    print_json,
    print_line,
    print_note,
    single_line,
)
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.operations import confirm_deletion, run_for_each_resource
from tocsin.cli.remote.short_ids import is_short_id
from tocsin.domain.instant import parse_instant

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

_PANEL = "Select by tag"
_PAST = {"pause": "paused", "resume": "resumed", "update": "updated", "delete": "deleted"}
_AS_WANTED = {"pause": "paused already", "resume": "not paused"}

Tags: TypeAlias = Annotated[
    list[str] | None,
    typer.Option(
        "--tag",
        "-t",
        metavar="TAG",
        help="Instead of names: all that have these tags; repeatable.",
        rich_help_panel=_PANEL,
    ),
]
Force: TypeAlias = Annotated[
    bool,
    typer.Option("--force", help="Include what --tag would leave out.", rich_help_panel=_PANEL),
]
OnlyList: TypeAlias = Annotated[
    bool, typer.Option("--dry-run", help="Only show the list.", rich_help_panel=_PANEL)
]


@dataclass(frozen=True, kw_only=True)
class ListChange:
    """One action on some jobs or monitors."""

    client: Client
    collection: str
    action: str
    names: Mapping[str, str]
    """What to call each name or id that is to be sent."""
    force: bool = True
    is_by_tag: bool = False
    tagged: frozenset[str] = frozenset()
    """The ids of all that have the tags, including those that are left out."""

    @classmethod
    def select(
        cls,
        client: Client,
        collection: str,
        action: str,
        refs: Sequence[str] | None,
        tags: Sequence[str] | None,
        *,
        fields: Mapping[str, Any] | None = None,
        force: bool = False,
        dry_run: bool = False,
        yes: bool = False,
        as_json: bool = False,
        may_be_empty: bool = False,
    ) -> Self:
        """Take the given names, or else show what has the tags and ask for confirmation.

        ``fields`` are those of the request, if they decide what is left out. If that is all, the
        command ends, unless ``may_be_empty``.
        """
        noun = collection.removesuffix("s")
        if bool(refs) == bool(tags):
            raise usage_error(f"give either a {noun.upper()}, or --tag to select by tag")
        named = {ref: ref for ref in refs or ()}
        change = cls(client=client, collection=collection, action=action, names=named)
        if not tags:
            if dry_run:
                raise usage_error("--dry-run goes with --tag")
            return change
        change = replace(change, force=force, is_by_tag=True)._with_tagged(tags)
        tagged = len(change.names)
        # What an update does shows only when it is made.
        expected = {} if action == "update" else change.send(fields or {}, dry_run=True)
        change = change._without_left_out(expected)
        if may_be_empty and not (change.names or dry_run):
            return change
        listed = change._describe(" and ".join(tags), tagged, expected)
        if dry_run:
            change._show_dry_run(listed, as_json=as_json)
        change._confirm(listed, yes=yes)
        return change

    def _with_tagged(self, tags: Sequence[str]) -> Self:
        tagged = list(self.client.pages(f"/{self.collection}", tag=list(tags), sort="name"))
        if not tagged:
            message = f"no {self.collection.removesuffix('s')} has the tag {' and '.join(tags)}"
            raise CommandFailed(message, exit_code=ExitCode.NOT_FOUND)
        # Only a deletion concerns ended jobs. A new schedule would even start them again.
        ended = () if self.action == "delete" else ("completed", "cancelled")
        names = {item["id"]: item["name"] for item in tagged if item["status"] not in ended}
        if len(names) < len(tagged):
            print_note(f"left out: {len(tagged) - len(names):,} completed or cancelled")
        return replace(self, names=names, tagged=frozenset(item["id"] for item in tagged))

    def _without_left_out(self, expected: Mapping[str, Item]) -> Self:
        """Drop what the server would leave as it is, and say why."""
        left, by_reason, can_force = set[str](), defaultdict(list), False
        repeats_pause = self.force and self.action == "pause"
        for ref, entry in expected.items():
            problem = entry.get("problem", {})
            needs_force = problem.get("code") == "needs_force"
            if needs_force or not (entry.get("changed", True) or repeats_pause):
                reason = problem.get("detail") or _AS_WANTED[self.action]
                by_reason[reason].append(ref)
                can_force |= needs_force
                left.add(ref)
        for reason, refs in by_reason.items():
            print_note(self._list(f"left out ({reason})", refs, expected))
        if can_force:
            print_note("--force includes those that are left out for safety")
        return replace(self, names={ref: self.names[ref] for ref in self.names if ref not in left})

    def _describe(self, tags: str, tagged: int, expected: Mapping[str, Item]) -> str:
        if not self.names:
            print_note(f"nothing to {self.action}")
            raise typer.Exit
        heading = f"{self._count(tagged)} {'has' if tagged == 1 else 'have'} {tags}"
        if len(self.names) < tagged:
            heading = f"{len(self.names):,} of the {self._count(tagged)} that have {tags}"
        return self._list(heading, self.names, expected)

    def _list(self, heading: str, refs: Iterable[str], expected: Mapping[str, Item]) -> str:
        """List names after a heading, or else below it by the age and note of their pauses."""
        by_pause, now = defaultdict[str, list[str]](list), now_ms()
        for ref in refs:
            pause = expected.get(ref, {}).get("pause")
            by_pause[_describe_pause(pause, now) if pause else ""].append(self.names[ref])
        lines = [_list_names(heading, by_pause.pop("", ()))]
        lines += (_list_names(pause, names, indent="  ") for pause, names in by_pause.items())
        return "\n".join(lines)

    def _show_dry_run(self, listed: str, *, as_json: bool) -> NoReturn:
        if as_json:
            for key, name in self.names.items():
                print_json({"id": key, "name": name})
        else:
            separator = "\n" if self.action == "resume" else " "
            print_line(f"{listed}{separator}(nothing was changed: --dry-run)")
        raise typer.Exit

    def _confirm(self, listed: str, *, yes: bool) -> None:
        print_note(listed)
        if not (yes or sys.stdin.isatty()):
            raise usage_error(f"--yes: is required to {self.action} by tag without a question")
        question = f"{self.action.capitalize()} {self._count(len(self.names))}?"
        if not (yes or typer.confirm(question, err=True)):
            raise CommandFailed("nothing was changed")

    def send(
        self, fields: Mapping[str, Any], refs: Iterable[str] | None = None, *, dry_run: bool = False
    ) -> dict[str, Item]:
        """Send the action for all or some of the selection, and return the result for each."""
        from tocsin.client._sync.lists import send_list  # Slow to import.

        def send_refs(some: Iterable[str]) -> dict[str, Item]:
            body = {**fields} if self.action == "update" else {**fields, "force": self.force}
            if self.action == "pause":
                body["bulk"] = self.is_by_tag
            client, collection = self.client, self.collection
            return dict(send_list(client, collection, self.action, some, body, dry_run=dry_run))

        entries = send_refs(self.names if refs is None else refs)
        for ref, entry in entries.items():
            is_short = entry["status"] == 404 and is_short_id(ref)
            if is_short and (whole := self.client.expand_id(self.collection, ref)):
                entries[ref] = send_refs([whole])[whole]
        return entries

    def refusal(self, entry: Item) -> CommandFailed:
        """Return the error that a request for this entry alone would have raised."""
        path = resource_path(self.collection, entry["ref"])
        return self.client.problem_error(path, entry["status"], entry["problem"])

    def report(
        self, entries: Mapping[str, Item], confirm: Callable[..., None], *, as_json: bool
    ) -> None:
        """Confirm each result, or by tag their number; then fail if any entry was refused."""
        past, by_name = _PAST[self.action], {self.names[ref]: entries[ref] for ref in self.names}
        if self.is_by_tag and not as_json:
            done = sum("problem" not in entry for entry in entries.values())
            print_line(f"{past} {self._count(done)}")

        def report_entry(name: str) -> None:
            if "problem" in (entry := by_name[name]):
                raise self.refusal(entry)
            subject = entry[self.collection.removesuffix("s")]
            if as_json:
                print_json(subject)
            elif not self.is_by_tag:
                confirm(past, subject, as_json=False)

        run_for_each_resource(list(by_name), report_entry)

    def _count(self, number: int) -> str:
        return f"{number:,} {self.collection.removesuffix('s' if number == 1 else '')}"


def _describe_pause(pause: Item, now: int) -> str:
    age = f"paused {format_time_span(now - parse_instant(pause['since']))} ago"
    return f'{age}, "{single_line(pause["note"])}"' if pause["note"] else age


def _list_names(heading: str, names: Iterable[str], indent: str = "") -> str:
    return textwrap.fill(
        f"{heading}: {', '.join(names)}",
        error_console().width,
        initial_indent=indent,
        subsequent_indent=f"{indent}  ",
        break_long_words=False,
        break_on_hyphens=False,
    )


def delete_list(
    server: str,
    collection: str,
    refs: Sequence[str] | None,
    tags: Sequence[str] | None,
    *,
    force: bool = False,
    dry_run: bool,
    yes: bool,
) -> None:
    """Delete jobs or monitors, after a question at a terminal."""
    with connect(server) as client:
        change = ListChange.select(
            client, collection, "delete", refs, tags, force=force, dry_run=dry_run, yes=yes
        )
        if refs and not yes:
            confirm_deletion(refs[0] if len(refs) == 1 else f"{len(refs)} {collection}")
        change.report(change.send({}), _confirm_deletion, as_json=False)


def _confirm_deletion(verb: str, subject: Item, **_: object) -> None:
    print_line(f"{verb} {subject['name']}")
