"""The second factor of an account."""

import asyncio
from dataclasses import replace

from tests.store.access.accounts import account, open_session
from tocsin.domain.access.second_factor import SecondFactor

FACTOR = SecondFactor(id="a", encrypted_secret="v1.x", last_step=1, recovery_hashes=("b", "c"))


async def test_only_one_of_simultaneous_uses_of_a_code_is_stored(store):
    person = replace(account(), second_factor=FACTOR)
    await store.add_account(person, audit=())
    await open_session(store, person, "session")
    used = replace(person, second_factor=FACTOR.use_step(2))
    assert (
        sum(await asyncio.gather(*(store.replace_account(used, audit=()) for _ in range(4)))) == 1
    )
    assert (await store.get_person(person.id)).second_factor == used.second_factor
    assert await store.find_session("session") is not None


async def test_a_second_factor_ends_earlier_sessions_and_is_deleted_with_the_person(store):
    await store.add_account(person := account(), audit=())
    await open_session(store, person, "session")
    assert await store.replace_account(replace(person, second_factor=FACTOR), audit=())
    assert await store.find_session("session") is None
    assert await store.delete_person(await store.get_person(person.id), [], audit=())
    await store.add_account(person, audit=())
    assert (await store.get_person(person.id)).second_factor is None
