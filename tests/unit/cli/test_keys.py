"""``tocsin keys``: a key gets the least role that its actions need."""

import pytest

from tests.unit.cli.fake_api import FakeApi, api_fixture

api = api_fixture


@pytest.mark.parametrize(
    ("options", "role"),
    [
        ((), "viewer"),
        (("--action", "ping"), "operator"),
        (("--action", "read", "--action", "define"), "editor"),
        (("--action", "define", "--action", "command"), "editor"),
        (("--action", "fly"), "viewer"),
        (("--action", "ping", "--role", "admin"), "admin"),
    ],
)
def test_a_key_has_the_least_role_that_its_actions_need(
    api: FakeApi, options: tuple[str, ...], role: str
) -> None:
    made = {"key": "tcs_x", "name": "web1", "role": role, "namespace": "default"}
    api.on("POST", "/keys", made, status=201)
    assert api.tocsin("keys", "create", "web1", *options) == 0
    assert api.asked[-1].body["role"] == role
