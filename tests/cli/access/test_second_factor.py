"""Seeing and resetting a second factor on the command line."""

import time

import httpx

from tests.cli.access.accounts import use_link
from tests.support.access.authenticator import code_at

EMAIL, PATH = "phone@example.com", "/session/second-factor"


def test_a_second_factor_is_listed_reset_and_removed_by_recovery(shell, server):
    shell.run("people", "invite", EMAIL, "--role=viewer")
    with httpx.Client(
        base_url=f"http://127.0.0.1:{server.port}/api/v1", trust_env=False
    ) as browser:
        for command in (["reset-second-factor"], ["recover", "--database", server.database_url()]):
            use_link(browser, shell.run("people", "reset", EMAIL))
            proof = {"current_password": "a long and unusual phrase"}
            app = browser.post(f"{PATH}/start", json=proof).json()
            code = code_at(app["secret"], time.time())
            browser.post(f"{PATH}/confirm", json={"token": app["token"], "code": code})
            assert "password+app" in shell.run("people", "list")
            shell.run("people", *command, EMAIL)
            assert "password+app" not in shell.run("people", "list")
    shell.run("people", "remove", EMAIL)
