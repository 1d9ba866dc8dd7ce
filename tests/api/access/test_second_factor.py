"""Authenticator apps and recovery codes."""

import asyncio
import base64
import re
from types import SimpleNamespace
from urllib.parse import unquote, urlsplit

import pytest

from tests.api.access.accounts import (
    EMAIL,
    OTHER_PHRASE,
    PASSWORD,
    PEOPLE,
    PHRASE,
    SESSION,
    Site,
    adopt_session,
    is_signed_in,
    token_of,
)
from tests.api.access.callers import guarded, log
from tests.api.harness import JOBS
from tests.api.routes import routes
from tests.support.access.authenticator import code_at
from tocsin.domain.instant import HOUR, MINUTE
from tocsin.node.master_key import check_master_key
from tocsin.node.recovery import reset_directly
from tocsin.node.settings import Settings
from tocsin.services.secrets.master_key_encryption import Cipher

FACTOR, RESET = f"{SESSION}/second-factor", f"{PEOPLE}/{EMAIL}/reset-second-factor"
PROOF = {"current_password": PHRASE}
OLD_KEY, NEW_KEY = b"k" * 32, b"n" * 32


def code_of(site, secret, steps=0):
    return code_at(secret, site.api.clock.now // 1000 + 30 * steps)


async def start(browser, **fields):
    return await browser.post(f"{FACTOR}/start", json=PROOF | fields)


async def confirm(site, browser, app, steps=0):
    body = {"token": app["token"], "code": code_of(site, app["secret"], steps)}
    return await browser.post(f"{FACTOR}/confirm", json=body)


async def enrol(site, browser, **fields):
    app = (await start(browser, **fields)).raise_for_status().json()
    codes = (await confirm(site, browser, app)).raise_for_status().json()["recovery_codes"]
    return SimpleNamespace(
        browser=await adopt_session(browser),
        codes=codes,
        secret=app["secret"],
        next_code=code_of(site, app["secret"], 1),
    )


async def sign_in(site, code=None, password=PHRASE):
    body = {"email": EMAIL, "password": password} | ({"code": code} if code else {})
    response = await site.browser().post(PASSWORD, json=body)
    assert ("set-cookie" in response.headers) == response.is_success
    return response.status_code


@pytest.fixture
async def owner(site):
    return await enrol(site, await site.join(EMAIL, "admin", "pay"))


def test_the_oracle_gives_the_codes_of_the_rfc():
    secret = base64.b32encode(b"12345678901234567890").decode()
    assert [code_at(secret, at) for at in (59, 1111111109)] == ["287082", "081804"]


@pytest.mark.parametrize(
    ("base_url", "issuer"),
    [
        ("https://cron.example.com", "Tocsin (cron.example.com)"),
        ("https://cron.example.com:8443/staging", "Tocsin (cron.example.com 8443 staging)"),
    ],
)
async def test_the_qr_codes_label_names_the_installation(site, base_url, issuer):
    browser = await site.join()
    object.__setattr__(site.api.context, "public_url", base_url)
    url = urlsplit((await start(browser)).json()["url"])
    assert unquote(url.path) == f"/{issuer}:{EMAIL}"
    assert f"issuer={issuer}" in unquote(url.query).split("&")


async def test_enrolment_needs_the_password_and_a_code_and_ends_other_sessions(site):
    browser, other = await site.join(), site.browser()
    assert (await start(browser, current_password=OTHER_PHRASE)).status_code == 422
    app = (await start(browser)).json()
    assert re.fullmatch(
        rf"otpauth://totp/Tocsin[^:]+:ops%40example.com\?.*secret={app['secret']}.*", app["url"]
    )
    assert (await confirm(site, browser, app, 5)).status_code == 422
    assert (await confirm(site, await site.join("b@example.com"), app)).status_code == 409
    assert (await site.sign_in(browser=other)).status_code == 204
    assert (await confirm(site, browser, app)).status_code == 200
    assert [await is_signed_in(browser), await is_signed_in(other)] == [True, False]
    assert (await confirm(site, await adopt_session(browser), app)).status_code == 409
    assert [person["second_factor"] for person in await site.people()] == [False, True]


async def test_an_unconfirmed_app_expires(site):
    app = (await start(browser := await site.join())).json()
    site.api.clock.now += 15 * MINUTE
    assert (await confirm(site, browser, app)).json()["code"] == "expired"


async def test_signing_in_takes_the_password_and_a_current_unused_code(site, owner):
    assert await sign_in(site, owner.next_code, OTHER_PHRASE) == 401
    for code in (None, code_of(site, owner.secret), "-", "éééééé"):
        assert await sign_in(site, code) == 422
    site.api.clock.now += HOUR
    for steps, status in ((-2, 422), (2, 422), (-1, 204), (-1, 422), (1, 204), (0, 422)):
        assert await sign_in(site, code_of(site, owner.secret, steps)) == status


async def test_a_code_works_once_on_two_nodes_at_once(site, other_node, owner):
    for code in (owner.next_code, owner.codes[0].upper().replace("-", " ")):
        statuses = await asyncio.gather(*(sign_in(node, code) for node in (site, other_node) * 2))
        assert statuses.count(204) == 1
    assert (await owner.browser.get(FACTOR)).json()["recovery_codes_left"] == 9
    assert len(await log(site.server, action="person.use_recovery_code")) == 1


@pytest.mark.slow
async def test_wrong_codes_are_limited_across_nodes_and_password_resets(site, other_node, owner):
    wrong = code_of(site, owner.secret, 9)
    assert [await sign_in(node, wrong) for node in (site, other_node) * 6] == [422] * 10 + [429] * 2
    body = {
        "token": token_of((await site.reset()).json()),
        "password": OTHER_PHRASE,
        "code": owner.codes[0],
    }
    assert (await site.browser().post(f"{PASSWORD}/set", json=body)).status_code == 204
    assert await sign_in(site, owner.next_code, OTHER_PHRASE) == 429
    assert len(await log(site.server, action="person.fail_code")) == 10
    site.api.clock.now += HOUR
    assert await sign_in(site, code_of(site, owner.secret), OTHER_PHRASE) == 204


async def test_a_reset_link_alone_neither_signs_in_nor_changes_the_password(site, owner):
    body = {"token": token_of((await site.reset()).json()), "password": OTHER_PHRASE}
    for extra in ({}, {"code": "wrong"}, {"code": owner.codes[0], "password": "a" * 12}):
        response = await site.browser().post(f"{PASSWORD}/set", json=body | extra)
        assert (response.status_code, "set-cookie" in response.headers) == (422, False)
    assert await sign_in(site, owner.codes[0]) == 204


async def test_replacing_and_removing_take_a_code(site, owner):
    for step in ("start", "remove"):
        assert (await owner.browser.post(f"{FACTOR}/{step}", json=PROOF)).status_code == 422
    new = await enrol(site, owner.browser, code=owner.codes[0])
    assert [await sign_in(site, code) for code in (owner.next_code, owner.codes[1])] == [422, 422]
    await new.browser.post(f"{FACTOR}/remove", json=PROOF | {"code": new.next_code})
    assert (await sign_in(site), await is_signed_in(new.browser)) == (204, True)


async def test_only_another_admin_of_all_their_teams_resets_it(site, owner):
    await site.api.ask("PATCH", f"{PEOPLE}/{EMAIL}", json={"roles": {"data": "admin"}})
    assert (await owner.browser.post(RESET)).status_code == 403
    for teams, status in ((["shop"], 404), (["pay"], 403), (["pay", "data"], 204)):
        assert await sign_in(site) == 422
        lead = await site.join(f"{status}@example.com", "admin", *teams)
        assert (await lead.post(RESET)).status_code == status
    assert (await sign_in(site), await is_signed_in(owner.browser)) == (204, False)
    entries = await log(site.server, action="person.reset_second_factor")
    assert {entry["namespace"] for entry in entries} == {"pay", "data"}


async def test_recovery_from_the_database_removes_it(site, owner):
    link = await reset_directly(site.api.context.services.people, "", EMAIL)
    body = {"token": token_of({"link": link}), "password": OTHER_PHRASE}
    assert (await site.browser().post(f"{PASSWORD}/set", json=body)).status_code == 204


@pytest.mark.slow
async def test_the_requirement_lets_an_older_session_do_nothing_but_enrol(site):
    browser = await site.join(EMAIL, "admin", "*")
    site.server.sign_in.requires_second_factor = True
    allowed = {SESSION, FACTOR, f"{FACTOR}/start", f"{FACTOR}/confirm"}
    for method, path, permission in routes():
        if not permission.public and path not in allowed and "/demo" not in path:
            response = await browser.request(method, re.sub(r"\{.*?\}", "1", path))
            assert response.json()["code"] == "second_factor_required", path
    assert (await browser.get(SESSION)).json()["user"]["must_enrol"]
    owner = await enrol(site, browser)
    for client in (browser, site.admin, await site.single_sign_on("ann", "root")):
        assert (await client.get(JOBS)).status_code == 200
    response = await browser.post(f"{FACTOR}/remove", json=PROOF | {"code": owner.next_code})
    assert response.json()["code"] == "second_factor_required"


async def test_without_the_master_key_only_recovery_codes_work(store, owner):
    query = "SELECT second_factor FROM access_people"
    stored = await store._db.write(lambda conn: conn.exec_driver_sql(query).scalar())
    assert not any(
        text in stored for text in (owner.secret, owner.codes[0], owner.codes[0].replace("-", ""))
    )
    async with guarded(store, master_key=False) as server:
        site = Site(server)
        assert [await sign_in(site, code) for code in (owner.next_code, owner.codes[0])] == [
            422,
            204,
        ]
        assert (await start(await site.join("b@example.com"))).json()["code"] == "no_master_key"


async def test_rekeying_and_the_check_of_the_master_key_cover_it(store, owner, monkeypatch):
    def node_with(*keys):
        monkeypatch.setattr("tests.api.harness.Cipher", lambda _: Cipher(keys))
        return guarded(store)

    settings, rekey = Settings(secret_key=NEW_KEY.hex()), "/api/v1/secrets:rekey"
    assert "second factors" in (await check_master_key(store, settings)).problem
    async with node_with(NEW_KEY) as new:
        assert f"second factor of {EMAIL}" in (await new.api.ask("POST", rekey, status=409)).text
    async with node_with(NEW_KEY, OLD_KEY) as both:
        assert (await both.api.ask("POST", rekey)).json() == {"rekeyed": 1}
    assert (await check_master_key(store, settings)).problem is None
    async with node_with(NEW_KEY) as new:
        assert await sign_in(Site(new), owner.next_code) == 204
    assert await is_signed_in(owner.browser)
