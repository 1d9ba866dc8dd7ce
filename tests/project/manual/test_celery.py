"""Somebody who follows "Monitor Celery and APScheduler" receives the drill's alert."""

import os
import re
import signal
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from tests.project.manual.pages import ROOT, blocks, shell_commands
from tests.project.manual.sandbox import Sandbox
from tests.support.processes.process import die_together, wait_until
from tests.support.queues.redis import RedisServer

pytestmark = [pytest.mark.needs("linux", "redis"), pytest.mark.exhaustive]

PROJECT = """
from celery import Celery

app = Celery("shop", broker="{broker}")
app.conf.beat_schedule = {{"Close books": {{"task": "close_books", "schedule": 3600}}}}
"""


def test_an_unmodified_project_gets_to_an_alert_in_slack(tmp_path):
    guide = (ROOT / "docs/guides/celery.md").read_text().partition("\n## What alerts")[0]
    create_channel, test_channel, create_key, _pip, start, list_monitors = shell_commands(guide)
    additions = "\n".join(text for language, text in blocks(guide) if language == "python")
    with ExitStack() as stack:
        sandbox, redis = (
            Sandbox(tmp_path, stack),
            stack.enter_context(closing(RedisServer().start())),
        )
        sandbox.request("DELETE", "/channels/on-call")
        sandbox.shell(create_channel)
        sandbox.shell(test_channel)
        sandbox.slack.now += 10  # Past its rate limit.
        key = re.search(r"tcs_[\w-]{40,}", sandbox.shell(create_key))[0]
        sandbox.install_client()
        (tmp_path / "shop.py").write_text(PROJECT.format(broker=redis.url) + additions)
        command = sandbox.rewrite(start).replace(sandbox.env["TOCSIN_KEY"], key)
        env = {"PATH": f"{Path(sys.executable).parent}:{os.defpath}", "PYTHONPATH": str(tmp_path)}
        words = [*die_together(), "/bin/bash", "-c", command]

        @contextmanager
        def running():
            with subprocess.Popen(words, env=env, cwd=tmp_path, process_group=0) as celery:
                try:
                    yield
                finally:
                    os.killpg(celery.pid, signal.SIGKILL)

        with running():
            (post,) = wait_until(lambda: sandbox.slack.ops.posts[1:], "the alert")
        assert "OSError: disk full" in post.seen
        assert "shop.close-books" in sandbox.shell(list_monitors)

        project = tmp_path / "shop.py"
        project.write_text(project.read_text().partition("@app.task")[0])
        with running():
            wait_until(
                lambda: not sandbox.node.get("/incidents", open=True)["items"],
                "the incident closes",
                poll=0.5,
            )
        assert sandbox.node.get("/monitors/shop.drill")["health"] == "paused"
