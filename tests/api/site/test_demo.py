"""The demo's echo endpoint."""

import pytest

from tests.api.harness import JOBS, Api, serving
from tests.support.store.stores import InMemory


class TestEcho:
    PATH = "/api/v1/demo/echo"

    async def test_the_echo_returns_the_request(self) -> None:
        async with serving(InMemory(), demo=True) as api:
            answer = await api.ask(
                "POST", f"{self.PATH}?fail=0", content=b"hi \xff", headers={"X-A": "b"}
            )
            echo = answer.json()
            assert (echo["method"], echo["path"], echo["query"]) == (
                "POST",
                self.PATH,
                {"fail": "0"},
            )
            assert echo["headers"]["x-a"] == "b"
            assert echo["body"] == "hi \ufffd"
            assert (await api.get(self.PATH))["method"] == "GET"

    @pytest.mark.parametrize(("attempt", "status"), [("1", 503), ("2", 503), ("3", 200)])
    async def test_the_echo_fails_the_first_attempts_on_request(
        self, attempt: str, status: int
    ) -> None:
        async with serving(InMemory(), demo=True) as api:
            sent = {"headers": {"Tocsin-Attempt": attempt}}
            await api.ask("POST", f"{self.PATH}?fail=2", status=status, **sent)

    async def test_the_echo_delay_is_bounded(self) -> None:
        async with serving(InMemory(), demo=True) as api:
            await api.ask("GET", f"{self.PATH}?delay=1ms")
            answer = await api.ask("GET", f"{self.PATH}?delay=11s", status=422)
            assert answer.json()["errors"][0]["field"] == "delay"

    async def test_the_echo_exists_only_in_demo_mode(self, api: Api) -> None:
        await api.ask("POST", self.PATH, status=404)
        await api.ask("GET", f"{JOBS}?limit=1", status=200)
