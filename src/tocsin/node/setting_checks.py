"""Validators for settings. Each raises a ``ValueError`` that describes the accepted values."""

import ipaddress
import re
from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

from pydantic import AfterValidator

from tocsin.cluster.addresses import NAME, Address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.cluster.sentinel_url import SENTINEL_SCHEMES, parse_sentinel_url
from tocsin.domain.compat import NAMES as DIALECTS

_ORIGIN = re.compile(r"https?://[A-Za-z0-9.\-\[\]:]+", re.ASCII)


def parse_byte_size(value: object) -> object:
    """Convert a size such as ``16MiB`` to bytes; other values are validated as integers."""
    match = re.fullmatch(r"(\d{1,12}) ?([KMG])IB", str(value).strip().upper(), re.ASCII)
    return int(match[1]) << {"K": 10, "M": 20, "G": 30}[match[2]] if match else value


def parsed_by(parse: Callable[[Any], object]) -> AfterValidator:
    """Build a validator that accepts a setting, unchanged, if ``parse`` raises no error."""

    def validate(text: str | None) -> str | None:
        parse(text)
        return text

    return AfterValidator(validate)


def split_commas(text: str) -> tuple[str, ...]:
    """Split a comma-separated setting."""
    return tuple(word for part in text.split(",") if (word := part.strip()))


def validate_dialects(text: str) -> str:
    """Validate a comma-separated list of compatibility API names."""
    for word in split_commas(text):
        if word not in DIALECTS:
            raise ValueError(f"{word!r} is not one of {', '.join(DIALECTS)}")
    return text


def validate_rate(text: str) -> str:
    """Validate a rate limit such as ``100/minute``, or ``off``."""
    from limits import parse

    if text.strip().lower() == "off":
        return text
    try:
        rate = parse(text)
    except ValueError:
        rate = None
    if rate is None or rate.amount < 1:
        raise ValueError("is not a rate such as 100/minute, or off")
    return text


def validate_http_url(text: str) -> str:
    """Validate an HTTP URL."""
    try:
        parts = urlsplit(text)
        valid = parts.scheme in {"http", "https"} and parts.hostname
    except ValueError:
        valid = False
    if text and not valid:
        raise ValueError("is not a URL such as https://tocsin.example.com")
    return text


def validate_public_url(text: str) -> str:
    """Validate a base URL."""
    if "?" in text or "#" in text:
        raise ValueError("has a query or a fragment; leave it out")
    return validate_http_url(text).rstrip("/")


def validate_timezone(text: str) -> str:
    """Validate a time zone."""
    from tocsin.domain.schedule.zone_hints import check_zone

    check_zone(text)
    return text


def validate_redis_url(text: str | None) -> str | None:
    """Validate a Redis URL."""
    if text is None:
        return None
    if text.startswith(SENTINEL_SCHEMES):
        parse_sentinel_url(text)
        return text
    try:
        parts = urlsplit(text)
        valid = parts.scheme in {"redis", "rediss"} and parts.hostname and parts.port != 0
    except ValueError:
        valid = False
    if not valid:
        raise ValueError("is not a URL such as redis://HOST:6379/0 or rediss://HOST:6379/0")
    return text


def normalize_peer_address(text: str) -> str:
    """Normalize a peer address."""
    return text and str(Address.parse(text))


def validate_etcd_urls(text: str) -> str:
    """Validate etcd URLs."""
    urls = list(map(urlsplit, split_commas(text)))
    if text and (
        {url.scheme for url in urls} not in ({"http"}, {"https"})
        or not all(url.hostname and url.port != 0 for url in urls)
    ):
        raise ValueError("is not a list of URLs such as https://etcd1:2379, all http or all https")
    if any(url.username for url in urls):
        raise ValueError("has a user; give it in TOCSIN_ETCD_USER and TOCSIN_ETCD_PASSWORD")
    return text


def validate_replication(settings: dict[str, Any]) -> None:
    """Check that the settings of a replicated node are consistent with each other."""
    name, address = settings["node_name"], settings["cluster_address"]
    listed = PeerDiscovery.parse(settings["cluster"]).listed
    if settings["database"].startswith("postgres"):
        raise ValueError(
            "a replicated cluster keeps a SQLite file on each node; for PostgreSQL leave out "
            "--cluster and --etcd, or move the data with: tocsin database copy"
        )
    if settings["processes"] > 1:
        raise ValueError("a node of a replicated cluster is one process; leave out --processes")
    if not NAME.fullmatch(name):
        raise ValueError("in a cluster node_name consists of letters, digits, '.', '_' and '-'")
    if listed and name not in listed:
        raise ValueError(
            f"node_name is {name}, and --cluster lists {', '.join(listed)}; give one of these, or "
            "add this node to the list"
        )
    if listed and address not in {"", str(listed[name])}:
        raise ValueError(f"cluster_address is not {listed[name]} as in --cluster; leave it out")
    if not settings["cluster"] and not address:
        raise ValueError("--etcd needs cluster_address: where the other nodes reach this one")
    if (settings["etcd_cert"] is None) != (settings["etcd_key"] is None):
        raise ValueError("etcd_cert and etcd_key go together; give both or none")


def validate_networks(text: str) -> str:
    """Validate IP networks."""
    for word in split_commas(text):
        try:
            ipaddress.ip_network(word)
        except ValueError:
            raise ValueError(
                f"{word!r} is neither an address nor a network such as 10.0.0.0/8"
            ) from None
    return text


def validate_origins(text: str) -> str:
    """Validate web origins."""
    for word in split_commas(text):
        if not _ORIGIN.fullmatch(word):
            raise ValueError(f"{word!r} is not an origin such as https://tools.example.com")
    return text
