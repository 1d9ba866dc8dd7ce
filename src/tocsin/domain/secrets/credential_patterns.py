"""Masking of credentials in free text: errors, program output and response bodies.

This is a heuristic. It finds credentials by their position in a URL, by the name they are assigned
to, or by a vendor's prefix. Every pattern runs in linear time.
"""

import re
from typing import Final

from tocsin.domain.secrets.credential_names import CREDENTIAL_NAME, KEYWORDS, PASSWORD, UNAMBIGUOUS

MASK: Final = "***"

_OPTION = rf"(?<![\w-])--[a-z-]{{0,30}}{UNAMBIGUOUS} "
_WORD = r"""(?!\{\{)[^\s"']+"""
_QUOTED = r"""(?<=")(?!\{\{)(?:[^"\\\n]|\\.)+|(?<=')(?!\{\{)(?:[^'\\\n]|\\.)+"""
_RANDOM = r"(?=[\w.~+/-]{0,40}\d)[\w.~+/-]{8,}=*"

# Each pair is the text that precedes a credential, and the credential.
_RULES = (
    (r"-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----", r"(?:(?!-----END)[\s\S])+"),
    # scheme://user:password@host, but not scheme://host:port/path@version.
    (r"://[^\s/:\[]*+:", r"""(?!\d+[/?,])(?:(?!://)[^\s"<>])+(?=@)"""),
    (r"://", r"[\w.~%-]{16,}+(?=:?@|:\*\*\*@)"),
    (rf"[?&](?=[\w-]{{0,40}}?{CREDENTIAL_NAME})[\w-]{{1,80}}+=", r"""(?!\{\{)[^\s"'&#]+"""),
    (r"hooks\.slack\.com/\w+/|/api(?:/v\d+)?/webhooks/\d+/|/bot\d+:", r"[\w/-]+"),
    (
        r"""(?:authorization|cookie)["']?[:=] *+["']?+(?:(?:basic|bearer|token|geniekey) )?+""",
        r"""(?!\{\{)[^\n"']+""",
    ),
    (r"\bbearer ", _RANDOM),
    (rf"""(?:{UNAMBIGUOUS}["']? ?(?:=>?|:) ?|{_OPTION})["']""", _QUOTED),
    (rf'{UNAMBIGUOUS}\\": ?\\"', r'[^"\\\n]+'),
    (rf"{UNAMBIGUOUS}(?:=| = )|[;_]pwd=", rf"(?![=>]|\*\*\*){_WORD}"),
    (rf"{_OPTION}", rf"(?!-){_WORD}"),
    (rf"(?<!using ){PASSWORD}: ", _WORD),
    # After other names a colon usually introduces prose: "invalid token: expired".
    (rf"{UNAMBIGUOUS}: ", _RANDOM),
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
    *KEYWORDS,
    *("@", "hooks.slack", "/webhooks/", "/bot", "curl", "mysql", "mariadb", "xox", "xapp", "tcs_"),
    *("ghp_", "gho_", "ghu_", "ghs_", "ghr_", "github_pat_", "glpat", "k_live_", "k_test_"),
    *("whsec_", "aiza", "eyj"),
)
"""Every pattern requires one of these keywords."""


def may_contain_credentials(text: str) -> bool:
    """Quickly rule out text in which nothing would be masked, by name or by form."""
    lower = text.lower()
    for keyword in _KEYWORDS:  # noqa: SIM110  # called for each new job; `any` is slower
        if keyword in lower:
            return True
    return False


def mask_credentials(text: str) -> str:
    """Replace likely credentials with ``***``.

    Call it before truncating the text: half a URL is no longer recognised.
    """
    if not may_contain_credentials(text):
        return text
    for pattern in _PATTERNS:
        text = pattern.sub(rf"\1{MASK}", text)
    return text
