"""Somebody who follows "Get your first alert" receives the test, the alert and the recovery."""

from contextlib import ExitStack

import pytest

from tests.project.manual.pages import ROOT, blocks, commands
from tests.project.manual.sandbox import Sandbox
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("linux")


def test_each_step_sends_its_message_to_slack(tmp_path):
    guide = (ROOT / "docs/guides/first-alert.md").read_text()
    steps = [block for block in blocks(guide) if block[0] == "console"]
    with ExitStack() as stack:
        sandbox = Sandbox(tmp_path, stack)
        sandbox.request("DELETE", "/channels/on-call")
        for step, expected in zip(steps, ("test", "disk full", "recovered"), strict=True):
            sandbox.slack.ops.posts.clear()
            sandbox.slack.now += 60
            for command in commands(*step):
                sandbox.shell(command)
            (post,) = wait_until(lambda: sandbox.slack.ops.posts, f"a message with {expected}")
            assert expected in post.seen.lower()
