"""Encryption of secrets: AES-256-GCM with key rotation."""

import base64
import binascii
import hashlib
import os
from collections.abc import Sequence

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

KEY_BYTES = 32
_NONCE_BYTES = 12
_FORM = "v1"


class DecryptionError(Exception):
    """A value cannot be decrypted: the key is missing, or the data or its name has changed."""


class Cipher:
    """Encrypts with the first of its keys, and decrypts with any of them.

    Each value is authenticated together with its name, so stored values cannot be swapped. The
    format is ``v1.KEY.DATA``: the key's fingerprint, then nonce and ciphertext in base64.
    """

    def __init__(self, keys: Sequence[bytes]) -> None:
        self._ciphers = {_fingerprint(key): AESGCM(key) for key in keys}
        self._first = _fingerprint(keys[0])
        self._keys = keys

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle the keys, for a worker that compares the credentials of channels."""
        return Cipher, (self._keys,)

    def format_keys(self) -> str:
        """Return the keys as a key file has them."""
        return "".join(f"{base64.b64encode(key).decode()}\n" for key in self._keys)

    def encrypt(self, text: str, name: str) -> str:
        """Encrypt a string, binding it to ``name`` as associated data."""
        nonce = os.urandom(_NONCE_BYTES)
        data = self._ciphers[self._first].encrypt(nonce, text.encode(), name.encode())
        return f"{_FORM}.{self._first}.{base64.b64encode(nonce + data).decode()}"

    def decrypt(self, encrypted: str, name: str) -> str:
        """Decrypt a value; raises ``DecryptionError`` if the key, data or ``name`` is wrong."""
        form, _, rest = encrypted.partition(".")
        fingerprint, _, text = rest.partition(".")
        cipher = self._ciphers.get(fingerprint)
        if form != _FORM or cipher is None:
            raise DecryptionError(
                f"no master key with the fingerprint {fingerprint[:16]!r} is configured"
            )
        try:
            data = base64.b64decode(text, validate=True)
            decrypted = cipher.decrypt(data[:_NONCE_BYTES], data[_NONCE_BYTES:], name.encode())
            return decrypted.decode()
        except InvalidTag, ValueError, binascii.Error:
            raise DecryptionError("it was changed, or belongs to another name") from None

    def can_decrypt(self, encrypted: str, name: str) -> bool:
        """Whether ``decrypt`` succeeds."""
        try:
            self.decrypt(encrypted, name)
        except DecryptionError:
            return False
        return True

    def is_current(self, encrypted: str) -> bool:
        """Whether a value is encrypted with the current master key rather than an older one."""
        return encrypted.startswith(f"{_FORM}.{self._first}.")


def parse_master_key(text: str) -> bytes:
    """Parse a 32-byte base64 or hex key; if invalid, raise a ``ValueError`` that omits the key."""
    word = text.strip()
    try:
        if len(word) == 2 * KEY_BYTES:
            return bytes.fromhex(word)
        key = base64.b64decode(word.replace("-", "+").replace("_", "/"), validate=True)
    except ValueError, binascii.Error:
        key = b""
    if len(key) != KEY_BYTES:
        raise ValueError(
            "is not 32 bytes in base64 or hexadecimal; `openssl rand -base64 32` makes a key"
        )
    return key


def parse_master_keys(text: str) -> tuple[bytes, ...]:
    """Parse master keys separated by commas or newlines, ignoring lines that start with ``#``."""
    words = [
        word
        for line in text.splitlines()
        if not line.lstrip().startswith("#")
        for word in line.split(",")
        if word.strip()
    ]
    return tuple(map(parse_master_key, words))


def new_key() -> str:
    """Generate a random master key, encoded as base64."""
    return base64.b64encode(os.urandom(KEY_BYTES)).decode()


def _fingerprint(key: bytes) -> str:
    return hashlib.blake2b(key, digest_size=4, person=b"tocsin-key").hexdigest()
