"""Checks of the node's addresses."""

from pathlib import Path
from urllib.parse import urlsplit

import httpx

from tocsin.client.tls import create_context, default_context
from tocsin.domain.calls.private_addresses import is_loopback_host
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.node.listening import find_public_url_problem, listen
from tocsin.node.settings import Settings

TIMEOUT = 10.0

CONTAINER_MARKS = (Path("/.dockerenv"), Path("/run/.containerenv"))
"""The files that Docker and Podman put into a container."""


def check_public_url(settings: Settings) -> CheckResult:
    """Check that the address in alerts and ping URLs leads to Tocsin."""
    if finding := find_public_url_problem(settings):
        return CheckResult(findings=[finding])
    if not (url := settings.public_url):
        return CheckResult(skipped=True, detail="not set, and the server is local")
    if not (reason := _why_not_tocsin(url)):
        return CheckResult(detail=url)
    if _is_port_of_container_host(settings):
        return CheckResult(skipped=True, detail=f"{url} cannot be checked from inside a container")
    problem = f"{url} does not lead to Tocsin from this machine: {reason}"
    remedy = "check the server, the proxy, DNS and the certificate, or correct TOCSIN_PUBLIC_URL"
    return CheckResult(findings=[Finding(code="public_url", problem=problem, remedy=remedy)])


def check_port(settings: Settings) -> list[Finding]:
    """Check that a node could listen on its address, unless one already does."""
    try:
        listen(settings.host, settings.port).close()
    except OSError as error:
        host = f"[{settings.host}]" if ":" in settings.host else settings.host
        url = f"{'https' if settings.tls_cert else 'http'}://{host}:{settings.port}"
        if _why_not_tocsin(url, direct=True):
            problem, _, remedy = str(error).partition("; ")
            return [Finding(code="port", problem=problem, remedy=remedy or "correct --host")]
    return []


def _is_port_of_container_host(settings: Settings) -> bool:
    """Return whether the public URL is a published port, on a loopback that is not ours."""
    return (
        is_loopback_host(urlsplit(settings.public_url).hostname or "")
        and not is_loopback_host(settings.host)
        and any(mark.exists() for mark in CONTAINER_MARKS)
    )


def _why_not_tocsin(url: str, *, direct: bool = False) -> str | None:
    """Request the health of a node. A ``direct`` address is not the one in its certificate."""
    try:
        response = httpx.get(
            f"{url}/healthz",
            timeout=TIMEOUT,
            verify=create_context(verify=False) if direct else default_context(url),
            trust_env=not (direct or is_loopback_host(urlsplit(url).hostname or "")),
        )
    except (httpx.HTTPError, OSError) as error:
        return str(error) or type(error).__name__
    if response.status_code == 200 and '"failed_ratio"' in response.text:
        return None
    target = f" to {response.headers['location']}" if response.has_redirect_location else ""
    return f"/healthz returned {response.status_code}{target}, which is not Tocsin's response"
