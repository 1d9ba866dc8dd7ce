"""What is masked in a job is masked in its runs.

This mask comes last, after outputs, keywords and numbers have been read. A typed credential is only
a guess, and a wrong guess must not change a result.
"""

from msgspec.structs import replace

from tocsin.domain.executions.model import OUTPUTS, Attempt
from tocsin.domain.secrets.credential_patterns import may_contain_credentials
from tocsin.domain.secrets.typed_credentials import list_typed_credentials
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.http import EncodedBody, HttpTarget

_SHORTEST = 8
"""A shorter value would also match ordinary text."""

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
    return Mask([own for own in list_typed_credentials(target.to_json()) if len(own) >= _SHORTEST])


def mask_attempt(attempt: Attempt, target: Target) -> Attempt:
    """Return an attempt without a target's typed credentials, except in its outputs."""
    response, details = attempt.response, attempt.details
    has_text = response is not None and (response.truncated or len(response.excerpt) >= _SHORTEST)
    if not (has_text or attempt.error or details or attempt.steps):
        return attempt
    if not (mask := find_typed_mask(target)).values:
        return attempt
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
