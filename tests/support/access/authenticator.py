"""An authenticator app, written from RFC 6238 without the product's library."""

import base64
import hmac


def code_at(secret: str, seconds: float) -> str:
    digest = hmac.digest(base64.b32decode(secret), int(seconds // 30).to_bytes(8), "sha1")
    offset = digest[-1] & 15
    return f"{(int.from_bytes(digest[offset : offset + 4]) & 0x7FFFFFFF) % 10**6:06}"
