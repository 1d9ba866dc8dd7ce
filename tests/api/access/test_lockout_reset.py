"""What a password reset does to the counts of wrong passwords."""

from tests.api.access.accounts import EMAIL, PHRASE
from tocsin.services.access import passwords


async def test_using_a_reset_link_ends_the_lockout_from_every_network(site, monkeypatch):
    monkeypatch.setattr(passwords, "PER_ACCOUNT_AND_NETWORK", 1)
    monkeypatch.setattr(passwords, "PER_ACCOUNT", 2)

    async def sign_in(password):
        browsers = [site.browser(f"192.0.2.{number}") for number in "123"]
        return [(await site.sign_in(EMAIL, password, browser)).status_code for browser in browsers]

    await site.join()
    assert await sign_in("guess") == [401, 401, 429]
    link = await site.reset()
    assert await sign_in(PHRASE) == [429] * 3
    await site.use(link)
    assert await sign_in(PHRASE) == [204] * 3
    assert await sign_in("guess") == [401, 401, 429]


async def test_a_reset_keeps_the_counts_of_the_network_and_of_other_accounts(site, monkeypatch):
    monkeypatch.setattr(passwords, "PER_ACCOUNT_AND_NETWORK", 1)
    monkeypatch.setattr(passwords, "PER_NETWORK", 2)
    await site.join()
    await site.sign_in("a@example.com")
    await site.use(await site.reset(), browser=site.browser())
    responses = [await site.sign_in(f"{name}@example.com") for name in "abc"]
    assert [response.status_code for response in responses] == [429, 401, 429]
