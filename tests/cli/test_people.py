"""``tocsin people``, from an invitation to a removal."""

import io
import re

import httpx
import pytest

from tests.cli.accounts import use_link
from tests.support.process import wait_until

EMAIL = "ops@example.com"


def test_a_person_is_invited_changed_reset_and_removed(shell, server, monkeypatch):
    with httpx.Client(
        base_url=f"http://127.0.0.1:{server.port}/api/v1", trust_env=False
    ) as browser:
        invited = shell.run(
            "people", "invite", EMAIL, "--role=viewer", "--namespace=a", "--namespace=b"
        )
        assert use_link(browser, invited) == {"a": "viewer", "b": "viewer"}
        shell.run("people", "update", EMAIL, "--role=admin")
        assert "admin@a, admin@b" in shell.run("people", "list")
        offer = shell.run("people", "add", EMAIL, "--role=viewer", "--namespace=c")
        browser.post("/session/memberships", json={"token": re.search(r"#join=(\S+)", offer)[1]})
        assert "is now admin@a, viewer@c" in shell.run("people", "update", EMAIL, "--role=none@b")
        use_link(browser, shell.run("people", "reset", EMAIL))
        use_link(
            browser, shell.run("people", "recover", EMAIL, "--database", server.database_url())
        )
        browser.post("/keys", json={"name": "left-behind", "role": "viewer"})

        terminal = io.StringIO("y\n")
        terminal.isatty = lambda: True
        monkeypatch.setattr("sys.stdin", terminal)
        output = shell.run("people", "remove", EMAIL)
        question, _, result = output.partition("Revoke them?")
        assert "key left-behind [a]\n    nothing fails" in question
        assert "revoked:\n  key left-behind [a]" in result
        assert browser.get("/session").status_code == 401


@pytest.mark.slow
def test_a_former_team_is_warned_of_a_leavers_key(shell, server):
    api = f"http://127.0.0.1:{server.port}/api/v1"
    with httpx.Client(base_url=api, trust_env=False) as browser:
        use_link(browser, shell.run("people", "invite", EMAIL, "--role=admin", "--namespace=old"))
        browser.post("/keys", json={"name": "laptop", "role": "admin"})
    shell.run("people", "update", EMAIL, "--role=viewer", "--namespace=new", "--keep")
    lead = server.post("/keys", {"name": "lead", "role": "admin", "namespace": "new"})["key"]
    output = shell.run("people", "remove", EMAIL, "--key", lead, "--namespace=new")
    assert "1 more in other namespaces" in output
    [incident] = wait_until(lambda: server.get("/incidents", namespace="old")["items"], "it opens")
    assert "key laptop" in str(incident)
    assert server.get("/incidents", namespace="new")["items"] == []


def test_an_unknown_person_is_an_error_but_only_a_warning_for_sessions_end(shell, server):
    assert "people invite" in shell.run("people", "add", "nobody", "--role=viewer", status=4)
    assert "there is no person" in shell.run("people", "remove", "nobody", status=4)
    shell.run("people", "recover", "nobody", "--database", server.database_url(), status=4)
    assert "warning: POST /sessions:end: nobody is known" in shell.run("sessions", "end", "nobody")
