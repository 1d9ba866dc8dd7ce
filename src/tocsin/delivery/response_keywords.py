"""Applies a job's keywords, bounds and outputs to an HTTP response."""

from msgspec.structs import replace

from tocsin.delivery.http import HttpOutcome
from tocsin.delivery.http.excerpt import is_compressed
from tocsin.domain.deferred.attempts import ACCEPTED
from tocsin.domain.executions.declared_outputs import (
    Found,
    judge_outputs,
    read_answer,
    refuse_secrets,
)
from tocsin.domain.executions.model import Attempt
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.numbers.rules import NumberRules
from tocsin.domain.numbers.runs import judge_success
from tocsin.domain.numbers.scanner import CUT
from tocsin.domain.secrets.value_masking import MASK, Mask
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.http import HttpTarget


def find_keyword_error(outcome: HttpOutcome, target: Target) -> str | None:
    """Return why the target's keywords fail a response whose status means success, or ``None``."""
    keywords = target.result_keywords
    if keywords is None or (outcome.status == ACCEPTED and target.deferral is not None):
        return None
    if is_compressed(outcome.excerpt):
        return "the response is compressed, so it cannot be searched for keywords"
    return keywords.check(outcome.excerpt.encode(errors="replace"), "response")


def check_response_numbers(
    attempt: Attempt, outcome: HttpOutcome, target: Target, rules: NumberRules
) -> Attempt:
    """Add the numbers in a response to a successful attempt, and fail it if they break a bound."""
    if attempt.error_kind or (outcome.status == ACCEPTED and target.deferral is not None):
        return attempt
    body, note = outcome.excerpt.encode(errors="replace"), ""
    if is_compressed(outcome.excerpt):
        body, note = b"", "the response is compressed"
    elif outcome.truncated:
        body, note = body + CUT, "only the beginning of the response was read"
    elif not body:
        note = "the response is empty"
    readings = rules.read(body, attempt.duration_ms)
    return replace(attempt, **judge_success(rules, readings, attempt.details, note))


def check_response_outputs(
    attempt: Attempt, outcome: HttpOutcome, spec: JobSpec, mask: Mask | None
) -> Attempt:
    """Add the outputs in a response to an attempt, and fail a success that lacks one."""
    target = spec.target
    if outcome.status == ACCEPTED and target.deferral is not None:
        return attempt
    found: Found = {}
    cure = (
        "return a JSON object with that member, which is [] for none, or only lines of NAME=VALUE"
    )
    if is_compressed(outcome.excerpt):
        cure = "the response is compressed"
    elif outcome.truncated:
        cure = "the response is longer than TOCSIN_MAX_RESPONSE allows"
    else:
        # A credential's token has been masked already.
        masked = Mask([MASK]) if isinstance(target, HttpTarget) and target.credential else None
        found = refuse_secrets(read_answer(spec.outputs, outcome.excerpt), mask)
        found = refuse_secrets(found, masked)
    return replace(attempt, **judge_outputs(spec.outputs, found, attempt, cure))
