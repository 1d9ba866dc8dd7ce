"""Single sign-on and external secrets in Chromium, on one node and through a follower."""

from contextlib import ExitStack, closing

import pytest
from playwright.sync_api import expect

from tests.e2e.access.accounts import account_menu, choose_in_account_menu
from tests.support.access.oidc_provider import OidcProvider
from tests.support.processes.process import now_ms, rfc3339, wait_until
from tests.support.processes.proxy import Proxy
from tests.support.processes.replicas import Replicas

pytestmark = pytest.mark.needs("oidc-provider", "linux")

FOLLOWER = pytest.param(
    "follower", marks=[pytest.mark.exhaustive, pytest.mark.alone, pytest.mark.needs("etcd")]
)

ACCOUNTS = {
    "editor": {"email": "editor@example.com", "groups": ["shop"]},
    "both": {"email": "both@example.com", "email_verified": True, "groups": ["shop"]},
    "guest": {"email": "guest@example.com"},
}


@pytest.fixture(scope="module")
def proxy():
    """The public address, which is needed before it is known which nodes follow."""
    with closing(Proxy(0)) as proxy:
        yield proxy


@pytest.fixture(scope="module")
def provider(home, proxy):
    # Another host is another site, so the browser withholds SameSite cookies as in production.
    uris = [f"http://127.0.0.1:{proxy.port}{path}/sign-in" for path in ("", "/tocsin")]
    with OidcProvider(home, redirect_uris=uris, accounts=ACCOUNTS, host="127.0.0.2") as provider:
        yield provider


@pytest.fixture
def path():
    """The path of the public URL."""
    return ""


@pytest.fixture
def passwords():
    return "auto"


@pytest.fixture(params=["single", FOLLOWER])
def node(request, start_node, tmp_path, provider, proxy, path, passwords):
    env = {
        "TOCSIN_LEADER_TIMEOUT": "30s",
        "TOCSIN_LEASE_TTL": "60s",
        "TOCSIN_PUBLIC_URL": f"http://127.0.0.1:{proxy.port}{path}",
        "TOCSIN_OIDC_ISSUER": provider.issuer,
        "TOCSIN_OIDC_CLIENT_ID": "tocsin-public",
        "TOCSIN_OIDC_AUDIENCE": "urn:tocsin",
        "TOCSIN_OIDC_ROLES": "editor@default:groups=shop, viewer@billing:groups=shop, "
        "editor@default:sub=machine",
        "TOCSIN_SECRET_SOURCES": f"default=file:{tmp_path}/token",
        "TOCSIN_PASSWORDS": passwords,
        "no_proxy": "*",
    }
    with ExitStack() as stack:
        if request.param == "single":
            started = start_node(env=env)
        else:
            cluster = stack.enter_context(Replicas(tmp_path, env=env))
            cluster.start().wait_healthy()
            started = cluster.followers()[0]
        proxy.target = started.port
        yield started


def sign_in(look, provider, login):
    look.page.get_by_role("button", name="Continue with single sign-on").click()
    look.page.locator("[name=login]").fill(login)
    look.page.get_by_role("button", name="Continue").click()
    look.page.wait_for_url(f"{look.base}/**")
    look.problems[:] = [one for one in look.problems if f"host: {provider.issuer}/" not in one]


@pytest.mark.exhaustive
@pytest.mark.parametrize("path", ["/tocsin"])
def test_a_person_signs_in_and_adds_an_external_secret(
    visit, proxy, node, provider, tmp_path, receiver, path
):
    look = visit(base=f"http://127.0.0.1:{proxy.port}{path}", key=None)
    page = look.open("/secrets")
    sign_in(look, provider, "editor")
    account = account_menu(page)
    expect(account).to_contain_text("editor@example.com · editor")
    expect(page).to_have_url(f"{look.base}/ns/default/secrets")

    (tmp_path / "token").write_text("from-the-file\n")
    page.get_by_role("button", name="New secret").click()
    form = page.get_by_role("dialog")
    form.get_by_label("Name").fill("TOKEN")
    form.get_by_role("switch", name="Read from Vault").press("Space")
    form.get_by_label("Source").fill(f"file:{tmp_path}/token")
    form.get_by_role("button", name="Create secret").click()
    expect(page.get_by_role("row", name="TOKEN")).to_contain_text(f"file:{tmp_path}/token")
    [entry] = node.get("/audit", action="secret.set")["items"]
    assert entry["actor"] == {"type": "user", "id": "editor", "name": "editor@example.com"}

    calls = receiver.count()
    bearer = {"Authorization": f"Bearer {provider.token(resource='urn:tocsin')}"}
    job = {
        "schedule": {"at": rfc3339(now_ms())},
        "target": {"url": receiver.url("/{{ secret.TOKEN }}")},
    }
    assert node.client.post("/api/v1/jobs", json=job, headers=bearer).status_code == 201
    assert len(node.client.get("/api/v1/jobs", headers=bearer).json()["items"]) == 1
    assert (
        wait_until(lambda: receiver.arrivals()[calls:], "the job fires")[0].path == "/from-the-file"
    )

    page.get_by_label("Namespace").first.click()
    page.get_by_role("option", name="billing").click()
    expect(account).to_contain_text("editor@example.com · viewer")
    choose_in_account_menu(page, "Sign out")
    expect(page.get_by_label("API key")).to_be_visible()
    assert look.context.request.get(f"{look.base}/api/v1/session").status == 401


@pytest.mark.exhaustive
@pytest.mark.parametrize("passwords", ["on"])
@pytest.mark.parametrize("node", ["single"], indirect=True)
def test_a_lead_removes_an_account_and_single_sign_on_at_once(visit, proxy, node, provider):
    node.post("/people", {"email": "both@example.com", "role": "viewer"})
    user = visit(at=proxy, key=None)
    user.open("/")
    sign_in(user, provider, "both")
    expect(account_menu(user.page)).to_be_visible()
    key = node.post("/keys", {"name": "lead", "role": "admin", "namespace": "default"})["key"]
    page = visit(at=proxy, key=key).open("/people")
    page.get_by_role("row", name="Single sign-on").get_by_role("button", name="Remove").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_label("Also remove their account with a password")).to_be_checked()
    dialog.get_by_role("button", name="Remove").click()
    expect(page.get_by_role("row", name="both@example.com")).to_have_count(0)
    assert [person["roles"] for person in node.get("/people")["items"]] == [{"billing": "viewer"}]


@pytest.mark.exhaustive
def test_an_admin_ends_the_session_of_a_user(visit, proxy, node, provider):
    user = visit(at=proxy, key=None)
    user.open("/")
    sign_in(user, provider, "editor")
    expect(account_menu(user.page)).to_be_visible()
    admin = visit(at=proxy)
    page = admin.open("/people")
    expect(page.get_by_role("row", name="Single sign-on")).to_contain_text("editor in default")
    expect(page.get_by_role("button", name="Invite")).to_be_disabled()
    row = page.get_by_label("Signed-in users").get_by_role("row", name="editor@example.com")
    expect(row).to_be_visible()
    assert admin.violations() == []
    row.get_by_role("button", name="End sessions").click()
    page.get_by_role("dialog").get_by_role("button", name="End sessions").click()
    expect(row).to_have_count(0)
    session = f"{user.base}/api/v1/session"
    wait_until(lambda: user.context.request.get(session).status == 401, "the session has ended")


@pytest.mark.exhaustive
def test_a_failed_sign_in_shows_the_reason(visit, proxy, node, provider):
    look = visit(at=proxy, key=None)
    page = look.open("/")
    sign_in(look, provider, "unknown")
    expect(page.get_by_role("alert")).to_contain_text("access_denied")
    sign_in(look, provider, "guest")
    expect(page.get_by_role("alert")).to_contain_text("guest@example.com has no role")
    expect(page).to_have_url(f"{look.base}/sign-in")
    assert look.violations() == []
