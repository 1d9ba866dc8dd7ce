"""The web UI, events, pings and a runner behind nginx."""

import re
import ssl
import subprocess
from contextlib import closing, contextmanager

import httpx
import pytest
import trustme
from playwright.sync_api import expect

from tests.e2e.access.accounts import account_menu, choose_in_account_menu
from tests.e2e.periods.work_dialogs import run_now
from tests.project.manual.pages import blocks, section
from tests.support.processes.process import KEY, die_together, free_port, wait_until
from tests.support.standalone.runner_host import Host

pytestmark = pytest.mark.needs("nginx")

EXAMPLES = dict(blocks(section("docs/operations/tls.md", "Run behind a reverse proxy")))
CONFIG = """
daemon off; master_process off; pid nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .;
  uwsgi_temp_path .; scgi_temp_path .;
  %s
}
"""
KEEP_EVENTS = """{
  window.events = [];
  const listen = EventSource.prototype.addEventListener;
  EventSource.prototype.addEventListener = function (type, listener) {
    listen.call(this, type, () => window.events.push(type));
    listen.call(this, type, listener);
  };
}"""


@contextmanager
def nginx(home, server):
    (home / "nginx.conf").write_text(CONFIG % server)
    options = ["-p", home, "-c", home / "nginx.conf", "-e", "stderr"]
    with subprocess.Popen([*die_together(), "nginx", *options]) as process:
        try:
            wait_until((home / "nginx.pid").exists, "nginx listens")
            yield
        finally:
            process.kill()


def sign_in(visit, base, path):
    """Sign in through the form, and fail the test if a file of the UI is missing."""
    browser = visit(base=base, key=None, ignore_https_errors=True)

    def check(response):
        if response.status == 404:
            browser.problems.append(f"not found: {response.url}")

    browser.page.on("response", check)
    page = browser.open(path)
    page.get_by_role("button", name="Use an API key").click()
    page.get_by_label("API key").fill(KEY)
    page.keyboard.press("Enter")
    expect(account_menu(page)).to_be_visible()
    return browser


@pytest.mark.needs("linux", "python39")
def test_the_example_of_the_manual(visit, start_node, tmp_path):
    port, authority = free_port(), trustme.CA()
    address, certificate = f"127.0.0.1:{port}", authority.issue_cert("127.0.0.1")
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    certificate.cert_chain_pems[0].write_to_path(tmp_path / "tools.pem")
    certificate.private_key_pem.write_to_path(tmp_path / "tools.key")
    settings = EXAMPLES["ini"].replace("tools.example.com", address)
    env = dict(line.split("=", 1) for line in settings.splitlines())
    node, base = start_node(env=env), env["TOCSIN_PUBLIC_URL"]
    server = EXAMPLES["nginx"].replace("443", address).replace("/etc/nginx", str(tmp_path))
    trusted = ssl.create_default_context(cafile=tmp_path / "ca.pem")

    with (
        nginx(tmp_path, server.replace(":8080", f":{node.port}")),
        httpx.Client(verify=trusted, trust_env=False, timeout=60) as outside,
        closing(Host(tmp_path / "host")) as host,
    ):
        ping_url = node.post("/monitors", {"name": "backup"})["ping_url"]
        assert ping_url.startswith(f"{base}/ping/")
        browser = sign_in(visit, base, "/monitors")
        page = browser.page
        expect(page).to_have_url(f"{base}/ns/default/monitors")
        assert [one["secure"] for one in browser.context.cookies()] == [True]

        page.add_init_script(KEEP_EVENTS)
        with page.expect_response(re.compile("/api/v1/events")):
            page.reload()
        row = page.get_by_role("row", name="backup")
        assert outside.post(f"{ping_url}/fail").status_code == 200
        assert node.get("/monitors/backup")["health"] == "down"
        row.get_by_role("link", name="backup").click()
        expect(page).to_have_url(f"{base}/ns/default/monitors/{node.get('/monitors/backup')['id']}")

        assert outside.get(f"{base}/tocsin.pyz").status_code == 200
        host.define(hello={"script": "echo through the proxy"})
        key = node.post("/runners", {"name": "db-1"})["key"]
        host.start([base], key, env={"SSL_CERT_FILE": str(tmp_path / "ca.pem")})
        job = {"schedule": {"every": "1d"}, "target": {"command": "hello", "runner": ["db-1"]}}
        created = outside.put(f"{base}/api/v1/jobs/hello", json=job, headers={"X-API-Key": KEY})
        assert created.status_code == 201, created.text
        assert created.headers["location"] == f"/tocsin/api/v1/jobs/{created.json()['id']}"
        path = f"/executions/{node.post('/jobs/hello/trigger', expect=202)['id']}"
        page.wait_for_function("() => window.events.includes('execution.succeeded')")
        expect(browser.open(path).get_by_text("through the proxy").first).to_be_visible()

        choose_in_account_menu(page, "Sign out")
        expect(page).to_have_url(f"{base}/sign-in")

    # Without the proxy, as through a forwarded port.
    direct = sign_in(visit, f"http://127.0.0.1:{node.port}", "/jobs")
    expect(direct.page.get_by_role("link", name="hello")).to_be_visible()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("path", "location"),
    [
        ("", "location / { proxy_pass NODE; }"),
        ("", "location / { proxy_pass NODE; proxy_set_header Host $host; }"),
        ("/jobs", "location /jobs/ { proxy_pass NODE/; } location / { return 404; }"),
        ("/api", "location /api/ { proxy_pass NODE/; } location / { return 404; }"),
    ],
)
def test_plain_configurations(visit, start_node, tmp_path, path, location):
    port = free_port()
    base = f"http://127.0.0.1:{port}{path}"
    node = start_node(env={"TOCSIN_PUBLIC_URL": base} if path else {})
    node.post("/jobs", {"name": "report", "schedule": {"every": "1d"}, "target": {"log": "text"}})
    location = location.replace("NODE", f"http://127.0.0.1:{node.port}")
    with nginx(tmp_path, f"server {{ listen 127.0.0.1:{port}; {location} }}"):
        page = sign_in(visit, base, "/ns/default/jobs/report").page
        run_now(page)
        wait_until(lambda: node.get("/executions")["items"], "the write arrives")


@pytest.mark.exhaustive
def test_the_other_pages_below_a_path(visit, start_node, tmp_path):
    port = free_port()
    base = f"http://127.0.0.1:{port}/tocsin"
    node = start_node(env={"TOCSIN_PUBLIC_URL": base, "TOCSIN_PUBLIC_STATUS": "default"})
    direct = f"http://127.0.0.1:{node.port}"
    location = f"location /tocsin {{ proxy_pass {direct}; }}"
    with nginx(tmp_path, f"server {{ listen 127.0.0.1:{port}; {location} }}"):
        browser = visit(base=base)
        expect(browser.open("/status").get_by_role("heading")).to_have_text("No monitors yet")
        page = browser.page
        page.goto(f"{base}/api/docs")
        page.locator("[data-path='/api/v1/jobs']").first.click()
        page.get_by_role("button", name="Try it out").click()
        with page.expect_response(re.compile(f"^{base}/api/v1/jobs")):
            page.get_by_role("button", name="Execute").click()

    # The link of the first start leads past the proxy.
    page = visit(base=direct, key=None).open(f"/sign-in#key={KEY}")
    expect(account_menu(page)).to_be_visible()
