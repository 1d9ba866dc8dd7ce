"""An operator follows "Go to production" on a fresh host, with a private CA."""

import re
import ssl

import pytest

from tests.project.hosts.host import SERVER_NAME
from tests.project.hosts.installation import upload_downloads
from tests.project.manual.pages import blocks, section, shell_commands
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("git", "ui", "python314")

GUIDE = "docs/guides/production.md"
APP = "app.internal"
"""The guide allows calls to it. Here it also receives those for Slack and the watchdog."""


@pytest.fixture
def app(host, authority):
    host.run(f"echo 127.0.0.1 {APP} >> /etc/hosts")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(*authority.issue(APP))
    with answering(lambda _: Answer(200, "ok"), port=443, tls=tls) as service:
        yield service


class Terminal:
    """A root shell that keeps its directory and exported variables."""

    def __init__(self, host):
        self._host = host
        self._state = []

    def run(self, command, **options):
        if command.startswith(("export ", "cd ")):
            self._state.append(command)
        return self._host.run(" && ".join([*self._state, command]), timeout=600, **options).stdout

    def follow(self, markdown, stdin=""):
        markdown = markdown.replace("hooks.slack.com/services/…", f"{APP}/slack")
        return "".join(self.run(command, stdin=stdin) for command in shell_commands(markdown))


def calls(app, path):
    return [call for call in app.asked if call.path == path]


def wait_for_next_call(app, path):
    before = len(calls(app, path))
    wait_until(lambda: len(calls(app, path)) > before, f"a call of {path}")


def test_guide_installs_a_node_that_fires_and_alerts_after_a_reboot(
    downloads, host, authority, app
):
    terminal = Terminal(host)
    upload_downloads(host, downloads)
    terminal.run("cd /root/checkout")
    terminal.follow(section(GUIDE, "1. Install the service"))

    files = (authority.certificate, *authority.issue(SERVER_NAME))
    for name, file in zip(("ca.crt", "tocsin.crt", "tocsin.key"), files, strict=True):
        host.write(f"/root/checkout/{name}", file.read_bytes(), mode=0o600)
    step = section(GUIDE, "2. Configure and start it")
    settings = dict(blocks(step))["ini"].replace("monitor.example.com", APP)
    host.run("cat >> /etc/tocsin.env", stdin=settings)
    terminal.follow(step)

    key = re.search("TOCSIN_BOOTSTRAP_KEY=(.*\n)", host.read("/etc/tocsin.env"))[1]
    terminal.follow(section(GUIDE, "3. Create keys and a channel"), stdin=key)
    assert len(calls(app, "/slack")) == 1
    assert "<script" in terminal.run("curl -fsSL -H 'Accept: text/html' $TOCSIN_SERVER/")
    terminal.run(f"tocsin jobs create tick --every 2s --url https://{APP}/tick")
    wait_for_next_call(app, "/tick")
    wait_until(lambda: calls(app, "/ping/tocsin"), "the watchdog is called")

    terminal.follow(section(GUIDE, "4. Back up"))
    assert host.exists("/var/lib/tocsin/tocsin.db.key")
    listing = "ls -R /var/lib/tocsin"
    wait_until(lambda: re.search(r"tocsin-\w+\.db", terminal.run(listing)), "a backup", poll=2)
    query = "import sqlite3; print(*sqlite3.connect('backup.db').execute('SELECT name FROM jobs'))"
    assert "tick" in terminal.run("python3", stdin=query)
    check = section(GUIDE, "5. Check the installation")
    assert "Nothing needs attention" in terminal.follow(check)

    host.reboot()
    wait_for_next_call(app, "/tick")
    assert "Nothing needs attention" in terminal.follow(check)
    terminal.run("tocsin monitors create nightly --every 1d")
    terminal.run("tocsin exec --monitor nightly -- false", check=False)
    wait_until(lambda: b"nightly" in calls(app, "/slack")[-1].raw, "an alert")
    fire_times = [call.headers["tocsin-fire-time"] for call in calls(app, "/tick")]
    assert len(fire_times) == len(set(fire_times))
    assert not re.search("Traceback|Failed with result", terminal.run("journalctl -u tocsin"))
    assert_systemctl_reports_the_outcome(host, terminal)


def assert_systemctl_reports_the_outcome(host, terminal):
    working = host.read("/etc/tocsin.env")
    for processes in (1, 2):
        for mistake in ("TOCSIN_TLS_KEY=/etc/missing", "TOCSIN_DATABASE=sqlite:////etc/t.db", ""):
            host.run("systemctl stop tocsin; systemctl reset-failed")
            host.write("/etc/tocsin.env", f"{working}TOCSIN_PROCESSES={processes}\n{mistake}\n")
            assert host.run("systemctl start tocsin", check=False).returncode == bool(mistake)
        terminal.run("tocsin jobs show tick")
