"""Reading the response of a token endpoint."""

import json

import pytest

from tocsin.delivery.auth.oauth2 import bearer_token, request_token
from tocsin.delivery.http import CallFailed, HttpOutcome
from tocsin.domain.executions.model import Timings


async def ask(status, body):
    async def send(_request):
        return HttpOutcome(
            status=status,
            content_type=None,
            location=None,
            retry_after=None,
            excerpt=json.dumps(body),
            truncated=False,
            error_kind=None,
            error=None,
            request_written=True,
            timings=Timings(),
            total_ms=0,
        )

    return await request_token(send, "https://login.example/token", "")


@pytest.mark.parametrize("status", [300, 400, 401, 408, 429, 499, 500, 503])
async def test_only_a_temporary_refusal_counts_as_a_connection_error(status):
    with pytest.raises(CallFailed) as failed:
        await ask(status, {})
    assert failed.value.kind == ("connection" if status in {408, 429, 500, 503} else "protocol")


@pytest.mark.parametrize(
    "field", ["error", "error_description", "errorCode", "errorSummary", "message"]
)
async def test_the_reason_of_a_provider_is_shown_even_with_status_200(field):
    with pytest.raises(CallFailed, match="unknown client"):
        await ask(200, {field: "unknown client"})


@pytest.mark.parametrize("field", ["access_token", "id_token"])
async def test_a_message_beside_a_token_is_no_error(field):
    assert (await ask(200, {field: "abc", "message": "welcome"}))[field] == "abc"


@pytest.mark.parametrize(
    ("expires_in", "lifetime"), [(60, 60), ("60", 60), (None, 300), (0, 300), (86_401, 86_400)]
)
def test_a_token_lasts_five_minutes_by_default_and_a_day_at_most(expires_in, lifetime):
    assert bearer_token("abc", expires_in).lifetime == lifetime
