"""What a new version of a secret keeps, and which values it can have."""

from base64 import b64encode

import pytest

from tests.support.build import HOUR, NOW
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher

VALUE = {"value": "text"}


@pytest.fixture
def secrets(api):
    return api.context.services.secrets


def signing_key(size):
    return "whsec_" + b64encode(bytes(size)).decode()


async def test_only_the_replaced_value_is_kept_and_only_for_its_overlap(api, secrets):
    vault = Vault(store=api.store, cipher=Cipher([b"k" * 32]), now=api.clock)
    for value, overlap, kept in (
        ("first", "1h", ()),
        ("second", "1h", ("first",)),
        ("third", None, ()),
        ("fourth", "2h", ("third",)),
        ("fifth", "1h", ("fourth",)),
    ):
        await secrets.set("shop", "A", {"value": value, "overlap": overlap})
        await vault.refresh()
        assert vault.unexpired_values("shop", "A") == (value, *kept)
    for api.clock.now, until, count in ((NOW + HOUR - 1, NOW + HOUR, 2), (NOW + HOUR, None, 1)):
        [view] = await secrets.list("shop")
        assert (view.previous_until, len(vault.unexpired_values("shop", "A"))) == (until, count)


async def test_a_replacement_keeps_the_time_of_creation(secrets):
    for created_at in (5, None, 7):
        view, _ = await secrets.set("shop", "A", VALUE, created_at=created_at)
        assert (view.created_at, view.updated_at) == (5, NOW)


async def test_a_conditional_write_needs_one_of_its_versions(secrets):
    with pytest.raises(Conflict, match="does not exist"):
        await secrets.set("shop", "A", VALUE, match=VersionCondition(versions=None))
    early = VersionCondition(versions=frozenset({1, 2}))
    for match in (None, early, early):
        await secrets.set("shop", "A", VALUE, match=match)
    with pytest.raises(Conflict, match="version 3"):
        await secrets.set("shop", "A", VALUE, match=early)


async def test_sizes_and_the_overlap_are_valid_up_to_their_bounds(secrets):
    for field, valid, invalid in (
        ("value", "é" * 32_768, "é" * 32_768 + "a"),
        ("value", signing_key(16), signing_key(15)),
        ("value", signing_key(256), signing_key(257)),
        ("overlap", "30d", "721h"),
    ):
        await secrets.set("shop", "A", VALUE | {field: valid})
        with pytest.raises(InvalidInput, match=field):
            await secrets.set("shop", "A", VALUE | {field: invalid})


async def test_a_rotation_counts_as_showing_the_signing_key(secrets):
    await secrets.rotate_signing_key("shop", {})
    with pytest.raises(Conflict, match="already revealed"):
        await secrets.reveal_signing_key("shop")
