"""The commands that ``tocsin runners token`` prints for other hosts."""

import pytest

from tocsin.cli.runners.tokens import find_url_for_hosts

ONLY_HERE = "other hosts cannot reach"


@pytest.mark.parametrize(
    ("public_url", "url", "options"),
    [
        ("https://example.com/tocsin/", "https://example.com/tocsin", "--token"),
        ("http://nas.example.com:9000", "http://nas.example.com:9000", "--allow-http --token"),
        # compose.yaml derives these two from the published port.
        ("http://127.0.0.1:9000", "http://127.0.0.1:9000", "--token"),
        ("http://0.0.0.0:9000", "http://localhost:9000", "--token"),
    ],
)
def test_beside_the_server_the_commands_have_its_public_url(
    shell, monkeypatch, public_url, url, options
):
    monkeypatch.setenv("TOCSIN_PUBLIC_URL", public_url)
    output = shell.run("runners", "token")
    assert f"curl -fsSO {url}/tocsin.pyz\n" in output
    assert f"setup --server {url} \\\n    {options} TOKEN\n" in output
    assert (ONLY_HERE in output) == ("example.com" not in url)


def test_without_a_public_url_a_note_says_that_the_address_is_local(shell, monkeypatch):
    monkeypatch.setenv("TOCSIN_PUBLIC_URL", "")
    output = shell.run("runners", "token")
    assert f"curl -fsSO http://127.0.0.1:{shell.server.port}/tocsin.pyz\n" in output
    assert ONLY_HERE in output


def test_a_remote_server_does_not_get_the_public_url_of_the_local_one(monkeypatch):
    monkeypatch.setenv("TOCSIN_PUBLIC_URL", "https://local.example.com")
    assert find_url_for_hosts("https://remote.example.com") == "https://remote.example.com"
