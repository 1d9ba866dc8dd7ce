"""A node that was started without an option says so once, when work needs it."""

from functools import partial

import pytest

from tests.support.processes.process import wait_until

pytestmark = pytest.mark.slow


def test_after_a_restart_the_log_names_each_missing_option_once(node, receiver):
    targets = {
        "elsewhere": {"command": "true", "shell": "/bin/sh", "runner": ["db"]},
        "script": {"command": "true", "shell": "/bin/sh", "runner": ["server"]},
        "call": {"url": receiver.url()},
    }
    before = node().start()
    before.create(
        [{"name": name, "target": target, "overlap": "allow"} for name, target in targets.items()]
    )
    assert before.terminate() == 0
    server = node(env={"TOCSIN_EGRESS_ALLOW": ""}).start()

    def has_begun(run):
        found = server.get(f"/executions/{run}")
        return found["attempts"] or found.get("open_attempt")

    for name in 2 * list(targets):
        run = server.post(f"/jobs/{name}/trigger", expect=202)["id"]
        wait_until(partial(has_begun, run), "it waits or has failed")
    assert server.terminate() == 0

    [wait], [refusal] = server.events("command.no_runner"), server.events("egress.refused")
    assert wait["level"] == refusal["level"] == "error"  # `make run` shows no lower level.
    assert wait["job"] == "script"
    assert "--run-commands" in wait["remedy"]
    assert f"--egress-allow 127.0.0.1:{receiver.port}" in refusal["reason"]
