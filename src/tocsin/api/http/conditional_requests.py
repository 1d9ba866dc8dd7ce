"""Conditional request headers (``ETag``, ``If-Match``, ``If-None-Match``) and ``Prefer``."""

import re

from starlette.requests import Request

from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.model import Job
from tocsin.services.common.if_match import VersionCondition

_TAG = re.compile(r'(?:W/)?"([\x21\x23-\x7e]*)"|(\d{1,18})')
_VERSION = re.compile(r"[1-9]\d{0,17}", re.ASCII)


def etag(job: Job) -> str:
    """Return a job's ``ETag`` header value: its version number in quotes."""
    return f'"{job.version}"'


def parse_if_match(request: Request) -> VersionCondition | None:
    """Parse ``If-Match`` into the versions that it accepts; ``None`` if the header is absent.

    Weak tags and tags that are not version numbers never match (RFC 9110, section 13.1.1). Raises
    ``InvalidInput`` if the header is malformed.
    """
    text = request.headers.get("if-match")
    if text is None:
        return None
    if text.strip() == "*":
        return VersionCondition(versions=None)
    versions: set[int] = set()
    for part in text[:1_000].split(","):
        tag = part.strip()
        found = _TAG.fullmatch(tag)
        if found is None:
            raise InvalidInput.of(
                "If-Match", 'is not a version such as "3", a list of them, or *', "pattern"
            )
        version = found[1] or found[2] or ""
        if not tag.startswith("W/") and _VERSION.fullmatch(version):
            versions.add(int(version))
    return VersionCondition(versions=frozenset(versions))


def prefers_minimal(request: Request) -> bool:
    """Return whether the request has ``Prefer: return=minimal`` (RFC 7240)."""
    header = ",".join(request.headers.getlist("prefer"))
    return any(
        preference.partition(";")[0].replace(" ", "").lower()
        in {"return=minimal", 'return="minimal"'}
        for preference in header.split(",")
    )


def is_create_only(request: Request) -> bool:
    """Return whether the request has ``If-None-Match: *``, which forbids replacing a job."""
    text = request.headers.get("if-none-match")
    if text is None:
        return False
    if text.strip() != "*":
        raise InvalidInput.of("If-None-Match", "is not *, the only condition there is", "pattern")
    return True
