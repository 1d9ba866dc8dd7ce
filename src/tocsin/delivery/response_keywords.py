"""Applies a job's keywords to an HTTP response."""

from tocsin.delivery.http import HttpOutcome
from tocsin.delivery.http.excerpt import is_compressed
from tocsin.domain.deferred.attempts import ACCEPTED
from tocsin.domain.targets.base import Target


def find_keyword_error(outcome: HttpOutcome, target: Target) -> str | None:
    """Return why the target's keywords fail a response whose status means success, or ``None``."""
    keywords = target.result_keywords
    if keywords is None or (outcome.status == ACCEPTED and target.deferral is not None):
        return None
    if is_compressed(outcome.excerpt):
        return "the response is compressed, so it cannot be searched for keywords"
    return keywords.check(outcome.excerpt.encode(errors="replace"), "response")
