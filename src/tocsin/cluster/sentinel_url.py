"""Parsing of Redis Sentinel URLs, without importing the driver."""

import re
from dataclasses import dataclass, field
from urllib.parse import unquote

SENTINEL_SCHEMES = ("redis+sentinel://", "rediss+sentinel://")
DEFAULT_PORT = 26379

_URL = re.compile(
    r"(?P<scheme>rediss?)\+sentinel://(?P<login>[^/?#]*@)?(?P<hosts>[^/?#@]+)"
    r"/(?P<service>[^/?#]+)(?P<rest>(/\d*)?(\?[^#]*)?)"
)
_ADDRESS = re.compile(r"([\w.-]+|\[[0-9a-fA-F:.]+\])(?::(\d{1,5}))?")
_INVALID = "is not a URL such as redis+sentinel://HOST1:26379,HOST2:26379/SERVICE/0"


@dataclass(frozen=True, kw_only=True, slots=True)
class SentinelUrl:
    """A parsed Redis Sentinel URL: the sentinels' addresses and the name of the Redis primary."""

    sentinels: tuple[tuple[str, int], ...]
    service: str
    primary_url: str = field(repr=False)
    """A Redis URL with the credentials, database and options, but no host."""


def parse_sentinel_url(url: str) -> SentinelUrl:
    """Parse a URL with one of ``SENTINEL_SCHEMES``; raises ``ValueError``."""
    match = _URL.fullmatch(url)
    if match is None:
        raise ValueError(_INVALID)
    return SentinelUrl(
        sentinels=tuple(map(_parse_address, match["hosts"].split(","))),
        service=unquote(match["service"]),
        primary_url=f"{match['scheme']}://{match['login'] or ''}{match['rest']}",
    )


def _parse_address(text: str) -> tuple[str, int]:
    match = _ADDRESS.fullmatch(text)
    if match is None or not 0 < (port := int(match[2] or DEFAULT_PORT)) <= 65535:
        raise ValueError(_INVALID)
    return match[1].strip("[]"), port
