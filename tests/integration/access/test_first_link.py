"""How long the key works that a first start prints, and what outlasts it."""

import os
import pty
import select
from contextlib import ExitStack, closing

import httpx
import pytest

from tests.support.processes.first_start import NO_KEY, Plain, age_keys, key_in_link
from tests.support.processes.process import clean_environment, free_port, run_tocsin, wait_until
from tocsin.domain.instant import DAY, HOUR

pytestmark = pytest.mark.slow


def call(node, key, path="/session", body=None):
    return httpx.request(
        "GET" if body is None else "POST",
        f"http://127.0.0.1:{node.port}/api/v1{path}",
        json=body,
        headers={"X-API-Key": key},
        trust_env=False,
    )


def tocsin(node, *words):
    env = {"XDG_CONFIG_HOME": str(node.home / "config"), "TOCSIN_SERVER": f"127.0.0.1:{node.port}"}
    done = run_tocsin(*words, env=clean_environment(env), cwd=node.home)
    assert done.returncode == 0, done.stdout
    return done.stdout.strip()


def test_the_key_in_a_log_works_for_a_day_and_the_saved_one_lasts(tmp_path):
    with closing(Plain(tmp_path, env=NO_KEY)) as node:
        log = node.start().log()
        printed, saved = key_in_link(log), tocsin(node, "login", "--show")
        assert saved not in log
        assert "works for 24 hours" in log
        assert "tocsin keys recover" in log

        age_keys(node, 23 * HOUR)
        assert call(node, printed).json()["role"] == "admin"
        age_keys(node, HOUR)
        assert call(node, printed).status_code == 401
        assert "first-admin" in tocsin(node, "whoami")


def test_keys_and_accounts_that_were_made_with_the_link_outlast_it(tmp_path):
    with closing(Plain(tmp_path, env=NO_KEY)) as node:
        printed = key_in_link(node.start().log())
        made = call(node, printed, "/keys", {"name": "ci", "role": "editor"}).json()
        assert made["expires_at"] is None
        account = {"email": "ana@example.com", "role": "admin", "namespaces": ["*"]}
        assert call(node, printed, "/people", account).status_code == 201

        age_keys(node, DAY)
        assert call(node, made["key"]).status_code == 200


def test_the_log_keeps_no_lasting_key_even_if_none_can_be_saved(tmp_path):
    (tmp_path / "config").write_text("a file, where the folder should be")
    with closing(Plain(tmp_path, env=NO_KEY)) as node:
        log = node.start().log()
        assert "not saved" in log
        assert "login" not in log.replace("logins.json", "")

        age_keys(node, DAY)
        assert call(node, key_in_link(log)).status_code == 401
        (recovered,) = (w for w in tocsin(node, "keys", "recover").split() if w.startswith("tcs_"))
        assert call(node, recovered).json()["role"] == "admin"


def test_the_key_on_a_terminal_is_the_saved_one_and_lasts(tmp_path):
    with ExitStack() as stack:
        screen, terminal = pty.openpty()
        stack.callback(os.close, screen)
        stack.callback(os.close, terminal)
        prefix = ("sh", "-c", f'exec "$@" 2>{os.ttyname(terminal)}', "-")
        port, shown = free_port(), bytearray()
        node = Plain(tmp_path, env=NO_KEY, prefix=prefix, options=["--port", str(port)])
        stack.enter_context(closing(node)).start(ready=False)
        node.port = port

        def has_printed():
            while select.select([screen], [], [], 0)[0]:
                shown.extend(os.read(screen, 4_096))
            return b"saved in" in shown

        wait_until(has_printed, "the key is printed")
        wait_until(node.is_ready, "the node is ready")
        printed = key_in_link(shown.decode())
        assert printed == tocsin(node, "login", "--show")
        assert b"24 hours" not in shown
        (key,) = call(node, printed, "/keys").json()["items"]
        assert (key["expires_at"], key["old_secret_until"]) == (None, None)
