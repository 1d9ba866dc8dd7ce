"""Encryption of secrets with master keys."""

import base64

import pytest

from tocsin.services.secrets.master_key_encryption import (
    Cipher,
    DecryptionError,
    new_key,
    parse_master_key,
    parse_master_keys,
)


def test_a_sealed_value_opens_only_under_its_own_name() -> None:
    cipher = Cipher([b"a" * 32])
    sealed = cipher.encrypt("text \u00e9", "name")
    assert cipher.decrypt(sealed, "name") == "text \u00e9"
    assert cipher.encrypt("text \u00e9", "name") != sealed
    assert "text" not in sealed
    for broken in (sealed[:-6] + "AAAAA=", sealed.replace("v1", "v2"), "", "v1", "v1.x.y"):
        with pytest.raises(DecryptionError):
            cipher.decrypt(broken, "name")
    with pytest.raises(DecryptionError):
        cipher.decrypt(sealed, "other")
    with pytest.raises(DecryptionError, match="fingerprint"):
        Cipher([b"b" * 32]).decrypt(sealed, "name")


def test_the_first_key_seals_and_every_key_opens() -> None:
    old, new = Cipher([b"a" * 32]), Cipher([b"b" * 32, b"a" * 32])
    sealed = old.encrypt("text", "name")
    assert new.decrypt(sealed, "name") == "text"
    assert not new.is_current(sealed)
    assert new.is_current(new.encrypt("text", "name"))


def test_keys_are_parsed_in_their_common_notations() -> None:
    key = new_key()
    raw = base64.b64decode(key)
    assert parse_master_key(f" {key}\n") == parse_master_key(raw.hex()) == raw
    assert parse_master_key(base64.urlsafe_b64encode(raw).decode()) == raw
    assert parse_master_keys(f"# old\n{key},{raw.hex()}\n\n{key}") == (raw, raw, raw)
    for bad in ("short", key[:-4], "x" * 64, "zz" * 32, key + key):
        with pytest.raises(ValueError, match="32 bytes") as caught:
            parse_master_key(bad)
        assert bad not in str(caught.value)
