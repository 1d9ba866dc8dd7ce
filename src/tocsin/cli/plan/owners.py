"""Tracking of an owner's resources, and of those removed from its files."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from tocsin.cli.apply.applied import Applied, Outcome
from tocsin.cli.plan.planning import path_of, present_ids
from tocsin.cli.plan.steps import Act, Step
from tocsin.cli.plan.wanted import KINDS, Wanted
from tocsin.cli.remote.client import Client

Owned = dict[str, dict[str, str]]
"""By kind: names with the ids that they had."""


def owned_by(client: Client, owner: str) -> tuple[Owned, Owned]:
    """What an owner's files defined, and what those of all others did."""
    own: Owned = {}
    others: Owned = {}
    for one in client.get("/owners")["items"]:
        if one["name"] == owner:
            own = one["owns"]
            continue
        for kind, names in one["owns"].items():
            others.setdefault(kind, {}).update(names)
    return own, others


def gone_from(client: Client, wanted: Wanted, own: Owned, others: Owned) -> list[Step]:
    """What is no longer in the files, in the order in which it is deleted.

    What was deleted meanwhile, made anew by somebody or taken over by another owner is left alone.
    """
    steps: list[Step] = []
    for kind in reversed(KINDS):
        names = wanted.names(kind)
        gone = {
            name: known
            for name, known in sorted(own.get(kind, {}).items())
            if name not in names and others.get(kind, {}).get(name) != known
        }
        present = present_ids(client, kind, gone) if gone else {}
        steps += [
            Step(kind=kind, name=name, act=Act.DELETE, id=known)
            for name, known in gone.items()
            if present.get(name) == known
        ]
    return steps


def remember(
    client: Client, owner: str, own: Owned, steps: Iterable[Step], done: Sequence[Applied]
) -> None:
    """Keep what the owner's files define after the steps were carried out."""
    owns = {kind: dict(names) for kind, names in own.items()}
    results: Mapping[tuple[str, str], Applied] = {(one.kind, one.name): one for one in done}
    for step in steps:
        result = results.get((step.one, step.name))
        names = owns.setdefault(step.kind, {})
        if step.act is Act.DELETE:
            if result is not None and result.outcome is Outcome.DELETED:
                names.pop(step.name, None)
        elif known := (result.id if result is not None and result.id else step.id):
            names[step.name] = known
    body: dict[str, Any] = {"owns": {kind: names for kind, names in owns.items() if names}}
    if body["owns"] != own:
        client.call("PUT", path_of("owners", owner), body=body)
