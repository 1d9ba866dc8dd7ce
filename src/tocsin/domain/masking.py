"""Masking of credentials in free text: errors, program output and response bodies.

This is a heuristic. It finds credentials by their position in a URL, by the name they are assigned
to, or by a vendor's prefix. Every pattern runs in linear time.
"""

import re
from typing import Final

MASK: Final = "***"

_PASSWORD = r"(?:password|passphrase)"  # noqa: S105  # a pattern
_NAME = (
    rf"(?:{_PASSWORD}|passwd|[_-]pass|secret|token|signature|credentials?"
    r"|(?:api|access|account|private|secret|routing|signing)[-_]?key)"
)
_OPTION = rf"(?<![\w-])--[a-z-]{{0,30}}{_NAME} "
_WORD = r"""(?!\{\{)[^\s"']+"""
_QUOTED = r"""(?<=")(?!\{\{)(?:[^"\\\n]|\\.)+|(?<=')(?!\{\{)(?:[^'\\\n]|\\.)+"""
_RANDOM = r"(?=[\w.~+/-]{0,40}\d)[\w.~+/-]{8,}=*"

# Each pair is the text that precedes a credential, and the credential.
_RULES = (
    (r"-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----", r"(?:(?!-----END)[\s\S])+"),
    # scheme://user:password@host, but not scheme://host:port/path@version.
    (r"://[^\s/:\[]*+:", r"""(?!\d+[/?,])(?:(?!://)[^\s"<>])+(?=@)"""),
    (r"://", r"[\w.~%-]{16,}+(?=:?@|:\*\*\*@)"),
    (rf"[?&](?:[\w-]{{0,40}}{_NAME}|key|sig|auth|pwd|pass)=", r"""(?!\{\{)[^\s"'&#]+"""),
    (r"hooks\.slack\.com/\w+/|/api(?:/v\d+)?/webhooks/\d+/|/bot\d+:", r"[\w/-]+"),
    (
        r"""(?:authorization|cookie)["']?[:=] *+["']?+(?:(?:basic|bearer|token|geniekey) )?+""",
        r"""(?!\{\{)[^\n"']+""",
    ),
    (r"\bbearer ", _RANDOM),
    (rf"""(?:{_NAME}["']? ?(?:=>?|:) ?|{_OPTION})["']""", _QUOTED),
    (rf'{_NAME}\\": ?\\"', r'[^"\\\n]+'),
    (rf"{_NAME}(?:=| = )|[;_]pwd=", rf"(?![=>]|\*\*\*){_WORD}"),
    (rf"{_OPTION}", rf"(?!-){_WORD}"),
    (rf"(?<!using ){_PASSWORD}: ", _WORD),
    # After other names a colon usually introduces prose: "invalid token: expired".
    (rf"{_NAME}: ", _RANDOM),
    (r"""\bcurl\b.{0,200}? (?:-u ?|--user[ =])["']?[^\s:]{1,100}:""", _WORD),
    (r"""\b(?:mysql|mariadb)(?:dump|admin)?\b.{0,200}? (?-i:-p)["']?""", _WORD),
    (
        r"(?<![\w-])",
        r"(?-i:(?:xox[a-z]-|xapp-|tcs_|gh[pousr]_|github_pat_|glpat-|[sr]k_(?:live|test)_|whsec_"
        r"|AIza)[\w+/=-]{10,}|eyJ[\w-]{8,}+\.[\w-]{8,}+\.[\w-]*)",
    ),
)
_PATTERNS = tuple(
    re.compile(f"({prefix})(?:{credential})", re.IGNORECASE) for prefix, credential in _RULES
)

_KEYWORDS = (
    *("://", "pass", "pwd", "secret", "token", "sig", "credential", "key", "auth", "cookie"),
    *("bearer", "hooks", "/bot", "curl", "mysql", "mariadb", "xox", "xapp", "_", "glpat", "aiza"),
    "eyj",
)
"""Every pattern requires one of these keywords, so text without any is not searched."""


def mask_credentials(text: str) -> str:
    """Replace likely credentials with ``***``.

    Call it before truncating the text: half a URL is no longer recognised.
    """
    lower = text.lower()
    if not any(keyword in lower for keyword in _KEYWORDS):
        return text
    for pattern in _PATTERNS:
        text = pattern.sub(rf"\1{MASK}", text)
    return text
