"""The one rule that says whether a header, parameter, variable or field names a credential."""

import re
from typing import Final

PASSWORD: Final = r"(?:password|passphrase)"  # noqa: S105  # a pattern
UNAMBIGUOUS: Final = (
    rf"(?:{PASSWORD}|passwd|[_-]pass(?![a-z])|secret|token|signature|credentials?"
    r"|(?:api|access|account|private|secret|routing|signing)[-_]?key)"
)
"""The part of the rule that also holds in prose, where ``key`` or ``session`` are common words."""

_ORDINARY_KEYS = (
    *("idempotency", "deduplication", "dedup", "partition", "shard", "sort", "ordering", "cache"),
    "surrogate",
)
_NOT_ORDINARY = "".join(f"(?<!{word})(?<!{word}[-_])" for word in _ORDINARY_KEYS)

CREDENTIAL_NAME: Final = (
    rf"(?:{UNAMBIGUOUS}|passw|auth(?!or(?!i[sz]))|bearer|cookie|jwt|private|session"
    # `X-Key`, `appkey` and `SSH_KEY_B64`, but not `monkey`, `key_id` or `Partition-Key`.
    rf"|(?=key){_NOT_ORDINARY}(?<!mon)(?<!tur)(?<!hot)"
    r"key(?:[-_](?:v?\d+|b64|base64|hex|pem))?(?![\w-])"
    # Short words count only as the last word: `X-Sig` and `dbPass`, but not `bypass`.
    r"|(?:(?<![a-z])|(?-i:(?<=[a-z])(?=[A-Z])))(?:pass|pat|pwd|sig)(?![\w-]))"
)
"""A pattern that is found in each such name, ignoring case."""

KEYWORDS: Final = (
    *("pass", "secret", "token", "sig", "credential", "key", "auth", "bearer", "cookie", "jwt"),
    *("private", "session", "pwd", 'pat"', "pat="),
)
"""JSON or a URL with such a name contains one of these, which is much faster to test."""

_PATTERN = re.compile(CREDENTIAL_NAME, re.IGNORECASE)


def is_credential_name(name: str) -> bool:
    """Whether a name such as ``X-Api-Key``, ``sig`` or ``DB_PASSWD`` suggests a credential."""
    return _PATTERN.search(name) is not None
