"""``tocsin people``, from an invitation to a removal."""

import io
import re

import httpx
import pytest

from tests.cli.access.accounts import use_link
from tests.support.processes.process import wait_until

EMAIL = "ops@example.com"


def type_in(monkeypatch, text):
    terminal = io.StringIO(text)
    terminal.isatty = lambda: True
    monkeypatch.setattr("sys.stdin", terminal)


@pytest.mark.slow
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

        type_in(monkeypatch, "y\n")
        output = shell.run("people", "remove", EMAIL)
        question, _, result = output.partition("Revoke them?")
        assert "key left-behind [a]\n    nothing fails" in question
        assert "revoked:\n  key left-behind [a]" in result
        assert browser.get("/session").status_code == 401


def test_nothing_is_revoked_by_a_preview_or_before_a_confirmation(shell, server, monkeypatch):
    api = f"http://127.0.0.1:{server.port}/api/v1"
    remove, demote = ("people", "remove", EMAIL), ("people", "update", EMAIL, "--role=viewer")
    with httpx.Client(base_url=api, trust_env=False) as browser:
        use_link(browser, shell.run("people", "invite", EMAIL, "--role=admin"))
        browser.post("/keys", json={"name": "laptop", "role": "admin"})
        for command in (remove, demote):
            output = shell.run(*command, "--revoke", "--dry-run")
            assert "nothing was changed: --dry-run" in output
            assert "key laptop" in output
            assert "channels" in output.partition("also consider")[2]
        for command, typed in (
            ((*remove, "--revoke"), "n\n"),
            ((*remove, "--revoke-keys"), "n\n"),
            ((*demote, "--revoke"), "n\n"),
            (remove, "n\nn\n"),
        ):
            type_in(monkeypatch, typed)
            assert "key laptop" in shell.run(*command, status=1).partition("Revoke them?")[0]
        person = server.get(f"/people/{EMAIL}")
        assert (person["role"], len(person["keys"])) == ("admin", 1)

        type_in(monkeypatch, "n\ny\n")
        assert "which stay valid; if you revoke them:\n  key laptop" in shell.run(*remove)
        assert browser.get("/session").status_code == 401


@pytest.mark.parametrize("option", [None, "--yes", "--json"])
def test_a_script_that_revokes_is_not_asked(shell, server, monkeypatch, option):
    api = f"http://127.0.0.1:{server.port}/api/v1"
    with httpx.Client(base_url=api, trust_env=False) as browser:
        use_link(browser, shell.run("people", "invite", EMAIL, "--role=admin"))
        key = browser.post("/keys", json={"name": "laptop", "role": "admin"}).json()
    if option:
        type_in(monkeypatch, "")
    output = shell.run("people", "remove", EMAIL, "--revoke", *filter(None, [option]))
    assert "Revoke them?" not in output
    assert server.get(f"/keys/{key['id']}")["status"] == "revoked"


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
    assert "warning: tocsin sessions end: nobody is known" in shell.run("sessions", "end", "nobody")
