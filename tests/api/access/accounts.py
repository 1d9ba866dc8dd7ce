"""People with passwords or single sign-on, and their browsers."""

import time
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace

import httpx

from tests.api.access.callers import guarded
from tests.api.harness import KEYS
from tests.support.build import HOUR
from tocsin.node.settings import Settings
from tocsin.node.sso import make_sso

PEOPLE = "/api/v1/people"
SESSION = "/api/v1/session"
PASSWORD = f"{SESSION}/password"
EMAIL, PHRASE, OTHER_PHRASE = "ops@example.com", "a long and unusual phrase", "another long phrase"
ISSUER = "https://login.example.com"
RULES = "admin@*:groups=root, admin@shop:groups=shop, viewer@billing:groups=billing"


def token_of(person):
    return person["link"].partition("#link=")[2]


async def adopt_session(browser):
    browser.headers["Tocsin-CSRF"] = (await browser.get(SESSION)).json()["csrf_token"]
    return browser


async def is_signed_in(browser):
    return (await browser.get(SESSION)).status_code == 200


async def make_key(client, name, **fields):
    response = await client.post(KEYS, json={"name": name, "role": "admin", **fields})
    return response.raise_for_status().json()["key"]


class Site:
    """One node, on which the admin's key acts unless another client is given."""

    def __init__(self, server):
        self.server, self.api, self.admin = server, server.api, server.api.client

    async def invite(self, email=EMAIL, role="operator", *namespaces, by=None):
        body = {"email": email, "role": role} | ({"namespaces": namespaces} if namespaces else {})
        return await (by or self.admin).post(PEOPLE, json=body)

    async def reset(self, ref=EMAIL, by=None):
        return await (by or self.admin).post(f"{PEOPLE}/{ref}/reset")

    async def use(self, response, password=PHRASE, browser=None):
        body = {"token": token_of(response.json()), "password": password}
        return await (browser or self.server.client()).post(f"{PASSWORD}/set", json=body)

    async def join(self, *invitation):
        """Return the browser of a new account."""
        browser = self.server.client()
        await self.use(await self.invite(*invitation), browser=browser)
        return await adopt_session(browser)

    def browser(self, address="192.0.2.1"):
        transport = httpx.ASGITransport(self.admin._transport.app, client=(address, 1))
        return httpx.AsyncClient(transport=transport, base_url=self.admin.base_url)

    async def sign_in(self, email=EMAIL, password=PHRASE, browser=None):
        body = {"email": email, "password": password}
        return await (browser or self.browser()).post(PASSWORD, json=body)

    async def single_sign_on(self, sub, *groups, **claims):
        """Return a browser with the session that these claims get."""
        sso = replace(
            self.api.context.sso,
            sessions=self.server.sign_in,
            session_lifetime=HOUR,
            now=self.api.context.now,
        )
        claims = {"iss": ISSUER, "sub": sub, "groups": [*groups], **claims}
        token = await sso.start_session([claims], "192.0.2.1")
        return await adopt_session(self.server.client(Cookie=f"tocsin_session={token}"))

    async def people(self, by=None):
        return (await (by or self.admin).get(PEOPLE)).json()["items"]


@asynccontextmanager
async def site_on(store, rules=RULES):
    settings = Settings(oidc_issuer=ISSUER, oidc_audience="a", oidc_roles=rules)
    sso = make_sso(settings, None, SimpleNamespace(now=None, monotonic=time.monotonic))
    async with guarded(store, sso=sso) as server:
        yield Site(server)


async def join(site, role="operator", **fields):
    browser = site.server.client()
    invited = await site.admin.post(PEOPLE, json={"email": EMAIL, "role": role, **fields})
    await site.use(invited.raise_for_status(), browser=browser)
    return await adopt_session(browser)
