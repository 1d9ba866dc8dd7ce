"""What is masked in a job is masked in its runs.

This mask comes last, after outputs, keywords and numbers have been read. A typed credential is only
a guess, and a wrong guess must not change a result.
"""

from msgspec.structs import replace

from tocsin.domain.executions.model import Attempt
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.executions.value_masks import SHORTEST, apply_mask, build_value_mask
from tocsin.domain.secrets.credential_patterns import may_contain_credentials
from tocsin.domain.secrets.typed_credentials import list_typed_credentials
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.http import EncodedBody, HttpTarget

_MAX_CACHED = 4_096

_masks: dict[int, tuple[Target, Mask]] = {}
"""By the identity of the target, which the entry keeps alive."""


def find_typed_mask(target: Target) -> Mask:
    """Return the mask for the credentials that were typed into a target."""
    if isinstance(target, HttpTarget) and isinstance(target.body, EncodedBody):
        # A large body is neither kept in the cache, nor decoded without a reason.
        is_harmless = not may_contain_credentials(target.body.text)
        return _build_mask(replace(target, body=None) if is_harmless else target)
    if (cached := _masks.get(id(target))) is None:
        if len(_masks) >= _MAX_CACHED:
            _masks.clear()
        cached = _masks[id(target)] = target, _build_mask(target)
    return cached[1]


def _build_mask(target: Target) -> Mask:
    return Mask([own for own in list_typed_credentials(target.to_json()) if len(own) >= SHORTEST])


def mask_attempt(attempt: Attempt, target: Target, context: RunContext | None) -> Attempt:
    """Return an attempt without its target's and its run's credentials, except in its outputs."""
    response, details = attempt.response, attempt.details
    has_text = response is not None and (response.truncated or len(response.excerpt) >= SHORTEST)
    if not (has_text or attempt.error or details or attempt.steps):
        return attempt
    attempt = apply_mask(attempt, find_typed_mask(target))
    return (
        apply_mask(attempt, build_value_mask(context, attempt)) if context or details else attempt
    )
