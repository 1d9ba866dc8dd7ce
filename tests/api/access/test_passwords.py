"""Links, passwords, and what a stranger can learn or try."""

import asyncio
import threading
from collections import Counter

import pytest
from structlog.testing import capture_logs

from tests.api.access.accounts import (
    EMAIL,
    ISSUER,
    OTHER_PHRASE,
    PASSWORD,
    PHRASE,
    RULES,
    is_signed_in,
    token_of,
)
from tests.api.harness import JOB, JOBS
from tests.support.store.stores import TABLES
from tocsin.domain.access.failure_limits import FailureLimit
from tocsin.domain.errors import RateLimitExceeded
from tocsin.domain.instant import DAY, HOUR
from tocsin.node.settings import Settings
from tocsin.services.access import password_hashing, passwords
from tocsin.services.access.password_hashing import MAX_PENDING, PasswordHasher


async def test_a_link_works_once_even_on_two_nodes_at_a_time(site, other_node):
    link = await site.invite()
    assert (await site.sign_in()).status_code == 401
    checked = await site.browser().post(f"{PASSWORD}/link", json={"token": token_of(link.json())})
    assert checked.json() == {"email": EMAIL}
    uses = await asyncio.gather(site.use(link), other_node.use(link, OTHER_PHRASE))
    won = [response.is_success for response in uses]
    assert sorted(won) == [False, True]
    assert [
        (await site.sign_in(" Ops@example.com ", phrase)).is_success
        for phrase in (PHRASE, OTHER_PHRASE)
    ] == won
    assert (await site.use(link)).status_code == 404


async def test_a_link_expires_and_a_new_one_replaces_it(site):
    link = await site.invite()
    site.api.clock.now += 7 * DAY
    assert (await site.use(link)).status_code == 404
    assert (await site.people())[0]["status"] == "expired"
    replaced, link = await site.reset(), await site.reset()
    site.api.clock.now += 7 * DAY - 1
    assert [(await site.use(used)).status_code for used in (replaced, link)] == [404, 204]
    link = await site.reset()
    site.api.clock.now += DAY
    assert (await site.use(link)).status_code == 404


async def test_a_weak_password_is_refused_and_leaves_the_link_valid(site):
    link = await site.invite()
    for weak in ("x" * 11, EMAIL):
        assert (await site.use(link, weak)).json()["errors"][0]["field"] == "password"
    assert (await site.use(link, "caf\u00e9 au lait")).status_code == 204
    assert (await site.sign_in(password="cafe\u0301 au lait")).status_code == 204


async def test_no_row_log_or_list_has_a_link_or_a_password(site, store):
    with capture_logs() as logged:
        await site.join()
        token = token_of((await site.reset()).json())
        await site.sign_in(PHRASE, OTHER_PHRASE)
    shown = repr([logged, await site.people(), store.table("audit")])
    stored = repr([tuple(row) for name, _ in TABLES for row in store.table(name).values()])
    assert [secret for secret in (token, PHRASE, OTHER_PHRASE) if secret in shown + stored] == []
    assert ("$argon2id$" in stored, "argon2" in shown) == (True, False)


@pytest.mark.parametrize("by_link", [False, True])
async def test_a_new_password_ends_the_other_sessions_and_the_link(site, other_node, by_link):
    here, there = await site.join(), other_node.browser()
    await other_node.sign_in(browser=there)
    link = await site.reset()
    body = {"current_password": "a wrong guess", "password": OTHER_PHRASE}
    assert (await here.post(f"{PASSWORD}/change", json=body)).status_code == 422
    assert await is_signed_in(there)
    if by_link:
        await site.use(link, OTHER_PHRASE, here)
    else:
        await here.post(f"{PASSWORD}/change", json=body | {"current_password": PHRASE})
    assert (await is_signed_in(here), await is_signed_in(there)) == (True, False)
    assert len((await site.api.get("/api/v1/sessions"))["items"]) == 1
    assert (await site.sign_in()).status_code == 401
    assert (await site.use(link)).status_code == 404


async def test_a_sign_in_that_a_new_password_overtakes_gets_no_valid_session(site, store):
    await site.join()
    verified = await store.find_account(EMAIL)
    await site.use(await site.reset(), OTHER_PHRASE)
    token = await site.server.sign_in.create_account_session(verified, "192.0.2.1")
    assert not await is_signed_in(site.server.client(Cookie=f"tocsin_session={token}"))


async def test_a_session_needs_its_csrf_token_and_ends_like_any_other(site):
    browser = await site.join(EMAIL, "editor")
    assert (await browser.post(JOBS, json=JOB, headers={"Tocsin-CSRF": ""})).json()[
        "code"
    ] == "csrf"
    foreign = site.server.client(Origin="https://elsewhere.example")
    for response in (
        await site.sign_in(browser=foreign),
        await site.use(await site.reset(), browser=foreign),
    ):
        assert response.json()["code"] == "cross_site"
    await site.admin.post("/api/v1/sessions:end", json={"user": EMAIL})
    assert not await is_signed_in(browser)
    assert (await site.sign_in(browser=browser)).status_code == 204
    site.api.clock.now += HOUR
    assert not await is_signed_in(browser)


async def test_a_stranger_gets_the_same_responses_and_work_for_every_address(site, monkeypatch):
    await site.join()
    await site.invite("invited@example.com")
    await site.single_sign_on("u1", "shop", email="sso@example.com", email_verified=True)
    monkeypatch.setattr(passwords, "PER_ACCOUNT_AND_NETWORK", 2)
    hashed, encode = [], password_hashing._encode
    monkeypatch.setattr(
        password_hashing, "_encode", lambda text: hashed.append(text) or encode(text)
    )
    await site.sign_in()
    site.api.clock.now += 60_000  # A recent sign-in must not show in the time to wait.
    seen = []
    for name in ("ops", "invited", "sso", "nobody"):
        hashed.clear()
        browser = site.browser()
        browser.headers["X-Request-Id"] = "the-same"
        responses = [await site.sign_in(f"{name}@example.com", "guess", browser) for _ in range(3)]
        assert [response.status_code for response in responses] == [401, 401, 429]
        assert len(hashed) == 2
        seen.append([(response.text, response.headers) for response in responses])
    assert seen == [seen[0]] * 4


async def test_simultaneous_guesses_are_limited_across_nodes(site, other_node):
    await site.join()
    guesses = await asyncio.gather(
        *(node.sign_in(password="guess") for node in (site, other_node) * 7)
    )
    assert Counter(response.status_code for response in guesses) == {401: 10, 429: 4}
    assert (await site.sign_in()).headers["retry-after"] == "900"
    assert (await site.sign_in(browser=site.browser("192.0.2.2"))).status_code == 204
    site.api.clock.now += passwords.WINDOW
    assert (await site.sign_in()).status_code == 204


async def test_guesses_are_limited_per_account_and_per_network(site, monkeypatch):
    monkeypatch.setattr(passwords, "PER_ACCOUNT", 2)
    monkeypatch.setattr(passwords, "PER_NETWORK", 2)
    own = await site.join()
    assert [(await site.sign_in()).status_code for _ in range(3)] == [204] * 3
    for attempts in (
        [(EMAIL, f"192.0.2.{number}") for number in "123"],
        [(f"{number}@example.com", f"2001:db8::{number}") for number in "123"],
    ):
        responses = [await site.sign_in(email, "guess", site.browser(at)) for email, at in attempts]
        assert [response.status_code for response in responses] == [401, 401, 429]
    body = {"current_password": "guess", "password": OTHER_PHRASE}
    assert (await own.post(f"{PASSWORD}/change", json=body)).status_code == 429
    assert (await site.use(await site.reset())).status_code == 204


async def test_one_rule_limits_wrong_keys_and_passwords_and_only_passwords_write(site, monkeypatch):
    await site.join()
    writes, take_attempt = [], site.api.store.take_attempt
    monkeypatch.setattr(
        site.api.store,
        "take_attempt",
        lambda *args, **options: writes.append(args) or take_attempt(*args, **options),
    )
    guesser = site.browser()
    guesser.headers["Authorization"] = f"Bearer tcs_zzzzzzzz_{'z' * 43}"
    assert {(await guesser.get("/api/v1/jobs")).status_code for _ in range(12)} == {401, 429}
    assert not writes
    assert (await site.sign_in()).status_code == 204, "wrong keys lock no person out"
    assert writes

    monkeypatch.setattr(FailureLimit, "blocked_until", lambda _limit, _failures, now: None)
    assert (await guesser.get("/api/v1/jobs")).status_code == 401
    monkeypatch.setattr(passwords, "PER_ACCOUNT_AND_NETWORK", 1)
    assert [(await site.sign_in(password="guess")).status_code for _ in range(2)] == [401, 401]


async def test_a_hash_is_salted_argon2id():
    hasher = PasswordHasher()
    first, second = await hasher.hash(PHRASE), await hasher.hash(PHRASE)
    assert first.startswith("$argon2id$v=19$m=19456,t=2,p=1$")
    assert first != second


async def test_hashing_takes_two_threads_and_a_bounded_queue(monkeypatch):
    release, threads = threading.Event(), set()

    def derive(_):
        threads.add(threading.get_ident())
        release.wait(60)

    monkeypatch.setattr(password_hashing, "_derive", derive)
    hasher = PasswordHasher()
    waiting = asyncio.gather(*(hasher.hash(PHRASE) for _ in range(MAX_PENDING)))
    await asyncio.sleep(0)
    with pytest.raises(RateLimitExceeded):
        await hasher.verify(PHRASE, "a hash")
    release.set()
    await waiting
    assert len(threads) <= 2
    assert threading.get_ident() not in threads


def test_passwords_are_off_by_default_with_single_sign_on():
    sso = {"oidc_issuer": ISSUER, "oidc_audience": "a", "oidc_roles": RULES}
    cases = {}, sso, sso | {"passwords": "on"}, {"passwords": "off"}, {"auth": "off"}
    assert [Settings(**case).accepts_passwords for case in cases] == [
        True,
        False,
        True,
        False,
        False,
    ]


async def test_without_passwords_no_account_link_or_session_works(site):
    browser, link = await site.join(), await site.reset()
    site.server.sign_in.accepts_passwords = False
    for request in (site.sign_in(), site.use(link), site.reset(), site.invite("a@example.com")):
        assert (await request).json()["code"] == "passwords_off"
    assert not await is_signed_in(browser)
