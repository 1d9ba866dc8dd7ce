"""Computation of the steps that ``tocsin apply`` needs to make the server match the files."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from tocsin.cli.apply.concurrency import request_thread_pool
from tocsin.cli.apply.jobs import apply_jobs
from tocsin.cli.apply.monitors import apply_monitors
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult, Definition
from tocsin.cli.files.definitions import JOBS, READ_ONLY_FIELDS, SECRETS, SETTINGS
from tocsin.cli.plan.channels import is_first_channel_default
from tocsin.cli.plan.current import CurrentState, get_resource_id
from tocsin.cli.plan.dependencies import failed_only_on_new_secrets, recheck_with_dependencies
from tocsin.cli.plan.desired import CHANNELS, KINDS, DesiredState
from tocsin.cli.plan.owners import Ownership
from tocsin.cli.plan.references import (
    iter_references,
    reject_deletions_in_use,
    resources_after_plan,
)
from tocsin.cli.plan.steps import Difference, PlanAction, PlanStep, diff_fields
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.client import Client
from tocsin.cli.remote.errors import ApiError

MAX_COMPARED = 200
"""The plan shows old and new values for at most this many changed jobs or monitors."""

_ACTIONS = {
    ApplyOutcome.CREATED: PlanAction.CREATE,
    ApplyOutcome.UPDATED: PlanAction.UPDATE,
    ApplyOutcome.UNCHANGED: PlanAction.KEEP,
    ApplyOutcome.FAILED: PlanAction.REFUSE,
}


def make_plan(
    current: CurrentState,
    desired: DesiredState,
    ownership: Ownership,
    deletions: Sequence[PlanStep],
    *,
    take_over: bool,
) -> list[PlanStep]:
    """Return a plan step for each definition and deletion, in execution order."""
    check_owner = partial(ownership.check_step, take_over=take_over)
    steps: list[PlanStep] = []
    secrets: Collection[str] = ()
    for kind in KINDS:
        definitions = desired.definitions[kind]
        if not definitions:
            continue
        if kind == SECRETS:
            steps += [check_owner(_plan_secret(current, one)) for one in definitions]
            secrets = resources_after_plan(current, steps, SECRETS)
        elif kind == CHANNELS:
            steps += _plan_channels(current, definitions, deletions, check_owner)
        elif kind in SETTINGS:
            channels = resources_after_plan(current, steps, CHANNELS)
            steps += [
                check_owner(_plan_resource(current, kind, one, channels, secrets))
                for one in definitions
            ]
        else:
            compare = apply_jobs if kind == JOBS else apply_monitors
            compared = compare(current.client, definitions, lambda: None, dry_run=True)
            if kind == JOBS:
                compared = recheck_with_dependencies(current, steps, secrets, definitions, compared)
            unchecked = _steps_from_comparison(current.client, kind, definitions, compared)
            planned = [check_owner(step) for step in unchecked]
            if kind == JOBS:
                planned = list(_with_status_warnings(current.client, desired, planned))
            steps += ownership.check_renames(kind, planned)
    return reject_deletions_in_use(current, [*steps, *deletions])


def _with_status_warnings(
    client: Client, desired: DesiredState, steps: Sequence[PlanStep]
) -> Iterator[PlanStep]:
    """Add a warning for each job that is paused in the file but not on the server, or vice versa.

    Applying a file does not pause or resume existing jobs.
    """
    stopped = {
        job["name"]: job["status"]
        for job in client.pages("/jobs", limit=None, status=["paused", "cancelled"])
    }
    for step in steps:
        warning = None
        match step.action, stopped.get(step.name), (JOBS, step.name) in desired.paused:
            case PlanAction.UPDATE, None, True:
                warning = (
                    "is not paused: `status` applies only on creation; see 'tocsin jobs pause'"
                )
            case PlanAction.UPDATE | PlanAction.KEEP, "paused", False:
                warning = "stays paused; see 'tocsin jobs resume'"
            case PlanAction.KEEP, "cancelled", _:
                warning = "stays cancelled; to start it again, delete it and apply the file"
        yield replace(step, warning=step.warning or warning)


def _steps_from_comparison(
    client: Client, kind: str, definitions: Sequence[Definition], compared: Sequence[ApplyResult]
) -> Iterator[PlanStep]:
    changed = [one.name for one in compared if one.outcome is ApplyOutcome.UPDATED][:MAX_COMPARED]
    with request_thread_pool() as pool:
        found = pool.map(lambda name: client.get(resource_path(kind, name)), changed)
        before: dict[str, Mapping[str, Any]] = dict(zip(changed, found, strict=True))
    for definition, one in zip(definitions, compared, strict=True):
        stored = before.get(one.name)
        yield PlanStep(
            kind=kind,
            name=one.name,
            action=_ACTIONS[one.outcome],
            definition=definition,
            differences=tuple(Difference(field=name, before="", after="") for name in one.changes)
            if stored is None
            else diff_fields(one.changes, stored, definition),
            failure=one.failure,
            id=one.id,
        )


def _plan_channels(
    current: CurrentState,
    definitions: Sequence[Definition],
    deletions: Sequence[PlanStep],
    check_owner: Callable[[PlanStep], PlanStep],
) -> list[PlanStep]:
    """Return the plan steps for channels, filling in each omitted ``default`` field.

    Otherwise the server would choose the value, depending on which channels already exist.
    """

    def plan_channel(definition: Definition, *, default: bool) -> PlanStep:
        omitted = definition.get("default") is None
        complete = {**definition, "default": default} if omitted else definition
        step = _plan_resource(current, CHANNELS, complete, {})
        if omitted and not default and step.action is PlanAction.UPDATE and is_default(definition):
            step = replace(step, warning="write `default: true` to keep it a default channel")
        return check_owner(step)

    def is_default(definition: Definition) -> bool:
        return bool(current.resources(CHANNELS).get(definition["name"], {}).get("default"))

    first = plan_channel(
        definitions[0], default=is_first_channel_default(current, definitions, deletions)
    )
    # The present default channel stays while its successor is rejected.
    rejected = first.action is PlanAction.REFUSE
    return [
        first,
        *(plan_channel(one, default=rejected and is_default(one)) for one in definitions[1:]),
    ]


def _plan_secret(current: CurrentState, definition: Definition) -> PlanStep:
    if "source" not in definition:
        step = PlanStep(kind=SECRETS, name=definition["name"], action=PlanAction.REFUSE)
        return step.rejected("a file gives a source, not a value; see 'tocsin secrets set'")
    step = _plan_resource(current, SECRETS, definition, {})
    if step.action is PlanAction.UPDATE and not current.resources(SECRETS)[step.name]["source"]:
        return replace(step, warning="this discards its stored value")
    return step


def _plan_resource(
    current: CurrentState,
    kind: str,
    definition: Definition,
    channels: Mapping[str, Definition],
    secrets: Collection[str] = (),
) -> PlanStep:
    """Return the plan step for a resource other than a job or monitor, using a dry run.

    ``channels`` and ``secrets`` are those that will exist by the time the step runs.
    """
    name = definition["name"]
    before = current.resources(kind).get(name)
    step = PlanStep(kind=kind, name=name, action=PlanAction.CREATE, definition=definition)
    if before is not None:
        step = replace(step, action=PlanAction.UPDATE, id=get_resource_id(before))
    has_credentials = before is not None and before.get("kind") == definition.get("kind")
    if not has_credentials and (redacted := _find_redacted_setting(definition)):
        return step.rejected(f"settings.{redacted} is a credential that was left out; fill it in")
    try:
        after = current.client.call(
            "PUT",
            resource_path(kind, name),
            body=build_request_body(definition),
            params={"dry_run": "true"},
        )
    except ApiError as failure:
        lacks_channels = failure.error_codes == {"unknown_channel"} and _referenced_channels_exist(
            kind, definition, channels
        )
        if not (lacks_channels or failed_only_on_new_secrets(failure, definition, secrets)):
            return replace(step, action=PlanAction.REFUSE, failure=failure)
        after = None  # The server does not know what this plan creates.
    if not _referenced_channels_exist(kind, definition, channels):
        return step.rejected("channel: a board needs a channel of kind slack")
    if before is None:
        return step
    if after is not None and after["version"] == before["version"]:
        return replace(step, action=PlanAction.KEEP)
    after = after or definition
    fields = [field for field in after if field not in READ_ONLY_FIELDS[kind]]
    differences = diff_fields([f for f in fields if before.get(f) != after[f]], before, after)
    if not differences and kind == CHANNELS:
        differences = (
            Difference(field="settings", before="***", after="*** (another credential)"),
        )
    return replace(step, differences=differences)


def _referenced_channels_exist(
    kind: str, definition: Definition, channels: Mapping[str, Definition]
) -> bool:
    return all(
        name in channels and (kind != "boards" or channels[name]["kind"] == "slack")
        for _, _, name in iter_references(definition)
    )


def _find_redacted_setting(definition: Definition) -> str | None:
    """Return the name of a channel setting whose value is ``***``, if any."""
    settings = definition.get("settings")
    pairs = settings.items() if isinstance(settings, dict) else ()
    return next((name for name, value in pairs if value == "***"), None)


def build_request_body(definition: Definition) -> Definition:
    """Return a definition without its name, which goes in the URL."""
    return {name: value for name, value in definition.items() if name != "name"}
