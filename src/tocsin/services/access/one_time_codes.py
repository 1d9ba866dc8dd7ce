"""The codes of authenticator apps (TOTP, RFC 6238), and recovery codes."""

import base64
import re
import secrets
from contextlib import suppress

from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.twofactor import InvalidToken
from cryptography.hazmat.primitives.twofactor.totp import TOTP

from tocsin.domain.access.second_factor import normalize_code
from tocsin.domain.instant import SECOND, Millis

DIGITS = 6
STEP_SECONDS = 30
RECOVERY_CODES = 10

# 32 characters, without those that are confused on paper: 0, o, 1 and l.
_ALPHABET = "23456789abcdefghijkmnpqrstuvwxyz"


def new_app_secret() -> str:
    """Generate a 160-bit secret in base32, as apps take it."""
    return base64.b32encode(secrets.token_bytes(20)).decode()


def new_recovery_code() -> str:
    """Generate an 80-bit code in four groups."""
    return "-".join("".join(secrets.choice(_ALPHABET) for _ in range(4)) for _ in range(4))


def otpauth_url(secret: str, email: str, base_url: str) -> str:
    """Return the URL that adds an account to an app, under a name for this installation.

    Some apps replace an entry that has the same label.
    """
    # A colon would end the issuer within the label, and a slash the label itself.
    installation = re.sub("[:/]", " ", base_url.partition("://")[2])
    url = _totp(secret).get_provisioning_uri(email, f"Tocsin ({installation})")
    # Apps do not read a plus sign in the query as a space.
    return url.replace("+", "%20")


def is_app_code(code: str) -> bool:
    """Whether a code has the length of an app's, and so is no recovery code."""
    return len(normalize_code(code)) == DIGITS


def find_step(secret: str, code: str, now: Millis) -> int | None:
    """Return the time step of a code, allowing the phone's clock one step in each direction."""
    current = now // (STEP_SECONDS * SECOND)
    for step in (current + 1, current, current - 1):
        with suppress(InvalidToken):
            _totp(secret).verify(normalize_code(code).encode(), step * STEP_SECONDS)
            return step
    return None


def _totp(secret: str) -> TOTP:
    # Many apps ignore any other algorithm. Collisions of SHA-1 do not weaken an HMAC.
    return TOTP(base64.b32decode(secret), DIGITS, SHA1(), STEP_SECONDS)  # noqa: S303
