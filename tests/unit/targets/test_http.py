"""Which failures of an HTTP call are retried, and what its credential is for."""

from dataclasses import replace

import pytest

from tests.support.build import URL, attempt
from tests.support.tables import table
from tocsin.domain.calls.aws_operations import STILL_RUNNING
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.targets.http import HttpTarget

LAMBDA = HttpTarget(
    url="https://example.com/2015-03-31/functions/sync/invocations", credential="aws"
)
ECS = HttpTarget(
    url=URL,
    headers=(("X-Amz-Target", "AmazonEC2ContainerServiceV20141113.RunTask"),),
    credential="aws",
)
DEFAULT = RetryPolicy().on


@table(
    ("target", "error", "status", "code", "on", "retried"),
    {
        "a function that may still run is not called again by default": (
            LAMBDA,
            "timeout",
            None,
            STILL_RUNNING,
            DEFAULT,
            False,
        ),
        "an explicit policy wins": (LAMBDA, "timeout", None, STILL_RUNNING, ("timeout",), True),
        "a function's exception counts as a 500": (LAMBDA, "exception", 200, None, DEFAULT, True),
        "no capacity counts as a 503": (ECS, "exception", 200, "RESOURCE:MEMORY", DEFAULT, True),
        "no capacity is final if the policy excludes 503": (
            ECS,
            "exception",
            200,
            "RESOURCE:MEMORY",
            ("timeout",),
            False,
        ),
        "a lasting failure is not retried": (ECS, "exception", 200, None, DEFAULT, False),
        "a connection error is retried as usual": (ECS, "connection", None, None, DEFAULT, True),
        "throttling is temporary": (ECS, "http_status", 400, "ThrottlingException", DEFAULT, True),
        "throttling is final if the policy excludes its status": (
            ECS,
            "http_status",
            400,
            "ThrottlingException",
            ("timeout",),
            False,
        ),
        "an exception counts as a 500 only if it came with status 200": (
            HttpTarget(url=URL),
            "exception",
            202,
            None,
            DEFAULT,
            False,
        ),
    },
)
def test_an_operations_own_rules_follow_the_jobs_retry_policy(
    target, error, status, code, on, retried
):
    failed = attempt(error_kind=ErrorKind(error), http_status=status, details={"error_code": code})
    assert target.is_retryable(failed, RetryPolicy(on=on)) is retried


def test_an_authorization_header_among_others_needs_a_tls_credential():
    own = replace(ECS, headers=(*ECS.headers, ("Authorization", "Bearer 1")))
    assert (ECS.credential_use().type, own.credential_use().type) == (None, "tls")


@pytest.mark.parametrize("credential", ["aws", None])
@pytest.mark.parametrize(
    ("url", "is_function"),
    [
        ("https://abc123.lambda-url.eu-west-1.on.aws/", True),
        ("https://ABC123.Lambda-URL.eu-west-1.on.aws:443?day={{ fire_date }}", True),
        ("https://abc123.lambda-url.eu-west-1.on.aws.example.com/", False),
        ("https://example.com/abc123.lambda-url.eu-west-1.on.aws/", False),
    ],
)
def test_a_function_url_has_the_time_limit_of_lambda(url, is_function, credential):
    # A function URL always waits for the function, whatever this header says.
    headers = (("X-Amz-Invocation-Type", "Event"),)
    target = HttpTarget(url=url, headers=headers, credential=credential)
    assert target.with_default_timeout(30_000).timeout == (930_000 if is_function else 30_000)
    timed_out = attempt(error_kind=ErrorKind.TIMEOUT, details={"error_code": STILL_RUNNING})
    assert target.is_retryable(timed_out, RetryPolicy()) is not is_function
