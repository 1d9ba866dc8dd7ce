"""Sentry's real SDKs for Node.js and Python report to a real node: docs/guides/sentry.md."""

import gzip
import json
import os
import shutil
import subprocess
import sys
from contextlib import ExitStack, closing
from http.server import BaseHTTPRequestHandler

import brotli
import pytest

from tests.project.manual.pages import ROOT, blocks
from tests.support.delivery.http_server import serving_http
from tests.support.delivery.listener import listening
from tests.support.processes.installing import run
from tests.support.processes.process import KEY, Tocsin, die_together, run_tocsin, wait_until

TASKS, NODE_COPY, PYTHON_COPY = (
    text
    for language, text in blocks((ROOT / "docs/guides/sentry.md").read_text())
    if language in {"js", "python"}
)
NODE_SETUP = TASKS.partition("cron.schedule(")[0]
NODE_INTEGRATION = """
import * as Sentry from "@sentry/node";
Sentry.init({ integrations: [Sentry.nodeCronIntegration()] });
const { default: nodeCron, default: cron } = await import("node-cron");
"""
PASSWORD = "correct-horse-battery"

RUN_NOW = """
await Promise.allSettled([...nodeCron.getTasks().values()].map((task) => task.execute()));
for (const task of nodeCron.getTasks().values()) await task.destroy();
await Sentry.flush(60_000);
"""
"""Runs each task of node-cron once, so that a test need not wait for its schedule."""

NODE_FAILURE = f"""
cron.schedule("0 4 * * *", () => {{ throw new Error("{PASSWORD}"); }}, {{ name: "billing" }});
"""

PYTHON_TASKS = f"""
SETTINGS = {{
    "schedule": {{"type": "crontab", "value": "0 3 * * *"}},
    "timezone": "Europe/Berlin",
    "checkin_margin": 5,
    "max_runtime": 30,
}}
with sentry_sdk.monitor("cleanup", SETTINGS):
    pass
try:
    with sentry_sdk.monitor("billing", SETTINGS):
        raise ValueError("{PASSWORD}")
except ValueError:
    sentry_sdk.capture_exception()
"""


class Shop:
    """An application's folder, and a node with its key and a channel."""

    def __init__(self, folder, stack):
        self._folder, self._stack = folder, stack
        self._home = folder / "node"
        self._home.mkdir()
        self.node = Tocsin(self._home, env={"TOCSIN_LOG_LEVEL": "debug"})
        stack.enter_context(closing(self.node)).start()
        self._channel = stack.enter_context(listening())
        address = f"127.0.0.1:{self.node.port}"
        admin = {"TOCSIN_SERVER": f"http://{address}", "TOCSIN_KEY": KEY, "HOME": str(folder)}
        for command in (
            f"channels create ops --kind webhook --url {self._channel.url()} --default",
            "keys create shop --action ping",
        ):
            done = run_tocsin(*command.split(), env=admin, stderr=subprocess.PIPE)
            assert done.returncode == 0, done.stderr
        self.key = done.stdout.strip()
        self.env = {"PATH": os.environ["PATH"], "SENTRY_DSN": f"http://{self.key}@{address}/1"}
        (folder / "node_modules").symlink_to(ROOT / ".tools/sentry-node/node_modules")

    def run_node(self, source):
        run(*self._node_command(source + RUN_NOW), cwd=self._folder, env=self.env)

    def start_node(self, source):
        command = [*die_together(), *self._node_command(source)]
        process = subprocess.Popen(command, cwd=self._folder, env=self.env)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process

    def _node_command(self, source):
        return [shutil.which("node"), "--input-type=module", "--eval", source]

    def run_python(self, source):
        return run(sys.executable, "-c", source, cwd=self._folder, env=self.env)

    def monitors(self):
        return {monitor["name"]: monitor for monitor in self.node.get("/monitors")["items"]}

    def health(self):
        return {name: monitor["health"] for name, monitor in self.monitors().items()}

    def wait_for_alert(self, name, **options):
        wait_until(lambda: name in self.alerts(), f"an alert about {name}", **options)

    def alerts(self):
        return b"".join(request.body for request in self._channel.seen).decode()

    def files_with(self, text):
        """Search the node's log, its database and whatever else it has written."""
        files = [path for path in self._home.rglob("*") if path.is_file()]
        return [path.name for path in files if text.encode() in path.read_bytes()]

    def assert_cleanup_succeeded_and_billing_failed(self):
        assert self.health() == {"shop-cleanup": "up", "shop-billing": "down"}
        schedule = self.monitors()["shop-cleanup"]["schedule"]
        assert (schedule["cron"], schedule["timezone"]) == ("0 3 * * *", "Europe/Berlin")
        self.wait_for_alert("shop-billing")
        assert self.files_with("shop-billing")
        assert self.files_with(PASSWORD) == self.files_with(self.key) == []


@pytest.fixture
def shop(tmp_path):
    with ExitStack() as stack:
        yield Shop(tmp_path, stack)


@pytest.fixture
def sentry(shop):
    """A mock of Sentry, which takes over ``SENTRY_DSN``. Yields the envelopes that it got."""
    envelopes = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            while "Transfer-Encoding" in self.headers and (size := int(self.rfile.readline(), 16)):
                body += self.rfile.read(size + 2)[:-2]
            envelopes.append(decompress(body, self.headers["Content-Encoding"]).decode())
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_):
            pass

    with serving_http(Handler) as port:
        shop.env["CHECK_IN_DSN"] = shop.env["SENTRY_DSN"]
        shop.env["SENTRY_DSN"] = f"http://public@127.0.0.1:{port}/7"
        yield envelopes


def decompress(body, encoding):
    return {"br": brotli.decompress, "gzip": gzip.decompress, None: bytes}[encoding](body)


def assert_sentry_got_everything(envelopes, shop):
    received = "".join(envelopes)
    assert sum("monitor_slug" in envelope for envelope in envelopes) == 4
    assert PASSWORD in received
    assert shop.key not in received


@pytest.mark.needs("sentry-node")
@pytest.mark.parametrize("setup", [NODE_SETUP, NODE_INTEGRATION], ids=["wrapper", "integration"])
def test_node_cron_gets_monitors_and_its_failure_alerts_without_the_error_being_kept(shop, setup):
    shop.run_node(TASKS.replace(NODE_SETUP, setup) + NODE_FAILURE)
    shop.assert_cleanup_succeeded_and_billing_failed()


@pytest.mark.needs("sentry-node")
def test_twenty_new_tasks_of_a_millisecond_each_get_their_schedule_and_zone(shop):
    """The SDK sends start and result at once, and only the start has the schedule."""
    zones = ["Asia/Tokyo", "America/New_York"]
    wanted = {f"task-{number}": (f"{number} 3 * * *", zones[number % 2]) for number in range(20)}
    shop.run_node(f"""{NODE_SETUP}
        for (const [name, [expression, timezone]] of Object.entries({json.dumps(wanted)}))
          cron.schedule(expression, () => new Promise((end) => setTimeout(end, 1)),
                        {{ name, timezone }});
    """)
    monitors = shop.monitors()
    assert monitors.keys() == {f"shop-{name}" for name in wanted}
    for name, schedule in wanted.items():
        monitor = monitors[f"shop-{name}"]
        assert (monitor["schedule"]["cron"], monitor["schedule"]["timezone"]) == schedule
        assert (monitor["health"], monitor["runs"]) == ("up", []), name


@pytest.mark.exhaustive
@pytest.mark.needs("sentry-node")
def test_a_failure_a_hang_and_a_stop_of_node_cron_each_alert(shop):
    """This takes about four minutes, because the SDK sends no schedule of less than a minute."""

    def start(**tasks):
        lines = [
            f'cron.schedule("* * * * *", {code}, {{ name: "{name}" }});'
            for name, code in tasks.items()
        ]
        return shop.start_node(NODE_SETUP + "\n".join(lines))

    start(works="() => {}", fails="() => { throw new Error(); }", hangs="() => new Promise(Object)")
    production = start(stops="() => {}")
    shop.env["SENTRY_ENVIRONMENT"] = "staging"
    start(stops="() => {}")
    wait_until(lambda: shop.health().get("shop-stops") == "up", "the first run")
    production.kill()

    for name in ("shop-fails", "shop-hangs", "shop-stops"):
        shop.wait_for_alert(name, timeout=330)
    down = {name for name, health in shop.health().items() if health == "down"}
    assert down == {"shop-fails", "shop-hangs", "shop-stops"}
    for name in ("shop-works", "shop-stops-staging"):
        assert name in shop.health()
        assert name not in shop.alerts()


@pytest.mark.exhaustive(except_for=["br"])
@pytest.mark.parametrize("encoding", ["br", "gzip"])
def test_python_gets_monitors_and_its_failure_alerts_without_the_error_being_kept(shop, encoding):
    hide_brotli = "import sys; sys.modules['brotli'] = None" if encoding == "gzip" else ""
    show_encoding = "print(sentry_sdk.get_client().transport._compression_algo)"
    setup = f"{hide_brotli}\nimport sentry_sdk\nsentry_sdk.init(shutdown_timeout=60)"
    assert encoding in shop.run_python(f"{setup}\n{PYTHON_TASKS}\n{show_encoding}").split()
    shop.assert_cleanup_succeeded_and_billing_failed()
    monitor = shop.monitors()["shop-cleanup"]
    assert (monitor["grace"], monitor["longest_run"]) == ("5m", "30m")


@pytest.mark.needs("sentry-node")
def test_node_sends_a_copy_of_its_check_ins_and_keeps_its_errors_in_sentry(shop, sentry):
    shop.run_node(TASKS + NODE_COPY + NODE_FAILURE)
    shop.assert_cleanup_succeeded_and_billing_failed()
    assert_sentry_got_everything(sentry, shop)


def test_python_sends_a_copy_of_its_check_ins_and_keeps_its_errors_in_sentry(shop, sentry):
    patient = "sentry_sdk.flush(60)\ntocsin.options['shutdown_timeout'] = 60"
    shop.run_python(PYTHON_COPY + PYTHON_TASKS + patient)
    shop.assert_cleanup_succeeded_and_billing_failed()
    assert_sentry_got_everything(sentry, shop)
