"""A pasted curl command becomes the fields of a job."""

from typing import Any

import pytest

from tests.api.harness import JOBS, Api

CONVERT = f"{JOBS}:convert"


async def convert(api: Api, command: str) -> Any:
    return (await api.ask("POST", CONVERT, json={"command": command})).json()


async def test_a_command_of_several_lines_becomes_a_valid_target(api: Api) -> None:
    command = "$ curl -fsS 'https://example.com/pay' \\\r\n -H 'X-Team: ops' --json '{\"a\": 1}'\n"
    converted = await convert(api, command)
    json = "application/json"
    assert converted == {
        "target": {
            "url": "https://example.com/pay",
            "method": "POST",
            "headers": {"X-Team": "ops", "Accept": json, "Content-Type": json},
            "body_text": '{"a": 1}',
        },
        "retry": None,
        "success": None,
        "secrets": [],
        "notes": [],
    }
    job = {"schedule": {"every": "1d"}, "target": converted["target"]}
    await api.ask("POST", JOBS, status=201, json=job)


async def test_a_timeout_and_retries_are_kept(api: Api) -> None:
    converted = await convert(api, "curl -m 10 --retry 2 https://example.com")
    assert (converted["target"]["timeout"], converted["retry"]["max_attempts"]) == ("10s", 3)


async def test_passwords_and_variables_become_secrets(api: Api) -> None:
    command = 'curl -u ann:hunter2 -H "X-Api-Key: $API_KEY" https://example.com'
    converted = await convert(api, command)
    assert "hunter2" not in str(converted)
    key, password = converted["secrets"]
    assert (key["content"], password["content"]) == ("the value of API_KEY", "the password")
    assert key["name"] in converted["target"]["headers"]["X-Api-Key"]
    assert password["name"] in converted["target"]["auth"]["password"]


async def test_a_token_in_plain_text_is_pointed_out(api: Api) -> None:
    converted = await convert(api, "curl -H 'Authorization: Bearer abc' https://example.com")
    (note,) = converted["notes"]
    assert note.startswith("anyone who can view the job can read Authorization")


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("", "does not run curl"),
        ("ls -l", "does not run curl"),
        ("curl", "has no URL"),
        ("curl -d @body.json https://example.com", "body is in the file body.json"),
        ("curl https://$HOST/x", "depends on HOST"),
        ("curl 'https://example.com", "cannot be converted"),
    ],
)
async def test_what_a_job_cannot_send_is_refused(api: Api, command: str, reason: str) -> None:
    (error,) = (await api.ask("POST", CONVERT, status=422, json={"command": command})).json()[
        "errors"
    ]
    assert error["field"] == "command"
    assert reason in error["message"]
