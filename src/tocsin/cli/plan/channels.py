"""Choice of the default alert channel in an apply plan, and warnings about unusable channels."""

from collections.abc import Sequence

from tocsin.cli.apply.results import Definition
from tocsin.cli.plan.current import CurrentState
from tocsin.cli.plan.desired import CHANNELS
from tocsin.cli.plan.references import resources_after_plan
from tocsin.cli.plan.steps import PlanStep


def is_first_channel_default(
    current: CurrentState, channels: Sequence[Definition], deletions: Sequence[PlanStep]
) -> bool:
    """Return whether to make the first alert channel in the file a default channel.

    This is false only if the namespace already has default channels that the file does not manage.
    """
    explicit = {one["name"] for one in channels if one.get("default") is not None}
    defaults = {
        name for name, one in current.resources(CHANNELS).items() if one["default"]
    } - explicit
    managed = {one["name"] for one in channels}
    managed |= {step.name for step in deletions if step.kind == CHANNELS}
    return not defaults or not defaults.isdisjoint(managed)


def delivery_warning(current: CurrentState, steps: Sequence[PlanStep]) -> str | None:
    """Return a warning if the plan leaves no working alert channel, or else ``None``."""
    if not current.can_list(CHANNELS):
        return None
    channels = resources_after_plan(current, steps, CHANNELS)
    enabled = {name: one for name, one in channels.items() if one.get("enabled") is not False}
    # Only a change of kind or settings can repair a failing channel.
    reconfigured = {
        step.name
        for step in steps
        if step.kind == CHANNELS
        and any(change.field.startswith(("kind", "settings")) for change in step.differences)
    }
    failing = {name for name, one in current.resources(CHANNELS).items() if one.get("error")}
    if not channels:
        reason = "there is no channel"
    elif not enabled:
        reason = "every channel is disabled"
    elif enabled.keys() <= failing - reconfigured:
        reason = "every enabled channel is failing (see 'tocsin channels list')"
    else:
        return None
    return f"after this plan, alerts reach nobody: {reason}"
