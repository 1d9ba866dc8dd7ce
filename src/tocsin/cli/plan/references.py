"""Checks that an apply plan deletes no resource that another resource still refers to."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence

from tocsin.cli.apply.results import Definition
from tocsin.cli.common.failure import ExitCode
from tocsin.cli.files.definitions import CREDENTIALS, JOBS, MONITORS, POOLS, SECRETS
from tocsin.cli.plan.current import CurrentState
from tocsin.cli.plan.desired import CHANNELS
from tocsin.cli.plan.steps import PlanAction, PlanStep

_SECRET = re.compile(r"\{\{\s*secret\.([A-Za-z][A-Za-z0-9_-]*)\s*\}\}")

MAX_NAMED = 5
"""An error about a resource in use names at most this many of its users."""


def resources_after_plan(
    current: CurrentState, steps: Sequence[PlanStep], kind: str
) -> dict[str, Definition]:
    """Return the resources of a kind as they will be after the plan runs, keyed by name."""
    resources = dict(current.resources(kind))
    for step in steps:
        if step.kind == kind and step.action is PlanAction.DELETE:
            resources.pop(step.name, None)
        elif step.kind == kind and step.creates_or_updates:
            resources[step.name] = step.definition
    return resources


def iter_references(definition: Definition) -> Iterator[tuple[str, str, str]]:
    """Yield the field, kind and name of each other resource that a definition refers to."""
    for name in definition.get("channels") or ():
        yield "channels", CHANNELS, name
    for name in (definition.get("escalate") or {}).get("channels", ()):
        yield "escalate.channels", CHANNELS, name
    if name := definition.get("channel"):
        yield "channel", CHANNELS, name
    if name := definition.get("parent"):
        yield "parent", MONITORS, name
    ended = definition.get("status") in {"completed", "cancelled"}
    if not ended and (name := definition.get("target", {}).get("credential")):
        yield "target.credential", CREDENTIALS, name
    if not ended and (name := definition.get("pool")):
        yield "pool", POOLS, name


def find_secret_names(definition: Definition) -> set[str]:
    """Return the names of the secrets that a valid job or credential definition uses."""
    fields = definition.get("target", definition)
    signing = [fields["signing"]["secret"]] if fields.get("signing") else []
    return {*signing, *(name for value in fields.values() for name in _SECRET.findall(str(value)))}


def reject_deletions_in_use(current: CurrentState, steps: Sequence[PlanStep]) -> list[PlanStep]:
    """Reject each planned deletion of a resource that another resource will still refer to."""
    deleted = {step.kind for step in steps if step.action is PlanAction.DELETE}
    referrers = ["rules", "boards", MONITORS] if deleted & {CHANNELS, MONITORS} else []
    if CHANNELS in deleted and current.can_list("digests"):  # Version 0.1.0 has none.
        referrers.append("digests")
    if deleted & {CREDENTIALS, POOLS}:
        referrers.append(JOBS)
    dependents: dict[tuple[str, str], list[str]] = defaultdict(list)
    for kind in referrers:
        for name, definition in resources_after_plan(current, steps, kind).items():
            for field, target_kind, target in iter_references(definition):
                dependents[target_kind, target].append(f"{kind.removesuffix('s')} {name} ({field})")
    for kind in (JOBS, CREDENTIALS) if SECRETS in deleted else ():
        for name, definition in resources_after_plan(current, steps, kind).items():
            for secret in find_secret_names(definition):
                dependents[SECRETS, secret].append(f"{kind.removesuffix('s')} {name}")

    def reject_if_in_use(step: PlanStep) -> PlanStep:
        users = dependents.get((step.kind, step.name))
        if step.action is not PlanAction.DELETE or not users:
            return step
        more = f" and {len(users) - MAX_NAMED:,} more" if len(users) > MAX_NAMED else ""
        return step.rejected(
            f"cannot be deleted: used by {', '.join(users[:MAX_NAMED])}{more}; "
            f"remove the reference, or keep the {step.singular_kind} in the file",
            ExitCode.CONFLICT,
        )

    return [reject_if_in_use(step) for step in steps]
