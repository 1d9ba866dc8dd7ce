"""Passwords that are too easy to guess."""

from dataclasses import replace

from tests.api.access.accounts import EMAIL, PASSWORD, PHRASE
from tocsin.services.access.password_hashing import PasswordHasher

COMMON = (
    "password1234",
    "123456789012",
    "aaaaaaaaaaaa",
    "tocsintocsin",
    " " * 12,
    f"{EMAIL}1",
    "password1234" * 21,
    "".join(chr(ord(letter) + 0xFEE0) for letter in "password1234"),  # In full-width letters.
)


async def test_a_common_password_is_refused_with_advice(site):
    link = await site.invite()
    for password in COMMON:
        response = await site.use(link, password)
        assert response.status_code == 422, password
        assert "unrelated words" in response.json()["errors"][0]["message"]
    assert (await site.use(link, PHRASE.ljust(256, "!"))).status_code == 204


async def test_a_password_cannot_be_changed_to_a_common_one(site):
    browser = await site.join()
    body = {"current_password": PHRASE, "password": COMMON[0]}
    assert (await browser.post(f"{PASSWORD}/change", json=body)).status_code == 422


async def test_an_existing_common_password_still_works(site, store):
    await site.join()
    hashed = await PasswordHasher().hash(COMMON[0])
    account = replace(await store.find_account(EMAIL), password_hash=hashed)
    assert await store.replace_account(account, audit=[])
    assert (await site.sign_in(password=COMMON[0])).status_code == 204
