"""Hides the outputs and inherited values of a run that look like credentials.

That is only a guess, so the value itself is stored and passed on unchanged. Alerts and the callers
who may not define jobs see ``***``, also where a response, an error or a log repeats the value.
"""

from collections.abc import Iterator, Mapping
from itertools import islice

from msgspec.structs import replace

from tocsin.domain.executions.model import OUTPUTS, Attempt, Execution
from tocsin.domain.executions.run_context import RunContext, update_context
from tocsin.domain.secrets.credential_patterns import MASK, mask_credentials
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.description import AttemptDescription

SHORTEST = 8
"""A shorter value would also match ordinary text."""

_MAX_SEARCHED = 100
"""How many lines of a list are searched for in other texts, since each takes a pass over them."""


def build_value_mask(context: RunContext | None, *attempts: Attempt) -> Mask:
    """Return the mask for what a run has inherited, and what some of its attempts have given."""
    groups = [(context and context.inherited) or {}, *(attempt.outputs for attempt in attempts)]
    lines = (line for values in groups for pair in values.items() for line in _find_lines(*pair))
    return Mask([own for own in islice(lines, _MAX_SEARCHED) if len(own) >= SHORTEST], shown=MASK)


def _find_lines(name: str, value: str) -> Iterator[str]:
    """Yield the lines that look like credentials, by their name or by their form."""
    pairs = ((line, f"{name}={line}") for line in value.split("\n") if line)
    return (line for line, pair in pairs if mask_credentials(pair) != pair)


def apply_mask(attempt: Attempt, mask: Mask) -> Attempt:
    """Return an attempt without the values of a mask, except in its outputs."""
    if not mask.values:
        return attempt
    response, details = attempt.response, attempt.details
    if response is not None:
        response = replace(response, excerpt=mask(response.excerpt, truncated=response.truncated))
    if details is not None:
        details = {
            key: own if key == OUTPUTS else mask.mask_json(own) for key, own in details.items()
        }
    return replace(
        attempt,
        error=attempt.error and mask(attempt.error, truncated=True),
        response=response,
        steps=tuple(replace(step, url=mask(step.url)) for step in attempt.steps),
        details=details,
    )


def describe_attempt(
    target: Target, run: Execution, attempt: Attempt, output: str
) -> AttemptDescription:
    """Have a target describe one of a run's attempts for alerts and pages, without such values."""
    mask = build_value_mask(run.context, attempt)
    return target.describe(apply_mask(attempt, mask), mask(output))


def hide_values(run: Execution) -> Execution:
    """Return a run as it is shown to those who may not define jobs."""
    mask, context = build_value_mask(run.context, *run.attempts), run.context
    if context is not None and context.inherited:
        context = update_context(context, inherited=_hide(context.inherited))
    attempts = tuple(_hide_outputs(apply_mask(attempt, mask)) for attempt in run.attempts)
    return replace(run, context=context, attempts=attempts)


def _hide_outputs(attempt: Attempt) -> Attempt:
    if not (outputs := attempt.outputs) or (hidden := _hide(outputs)) == outputs:
        return attempt
    # A deferred result has each output as a member of its details too.
    members = {name: MASK for name in attempt.details or () if hidden.get(name) == MASK}
    return replace(attempt, details={**(attempt.details or {}), **members, OUTPUTS: dict(hidden)})


def _hide(values: Mapping[str, str]) -> dict[str, str]:
    return {name: MASK if any(_find_lines(name, own)) else own for name, own in values.items()}
