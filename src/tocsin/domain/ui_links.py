"""Links to pages of the web UI."""


def page_url(public_url: str, namespace: str, path: str) -> str | None:
    """Return the URL of a page, such as ``/incidents/7``; ``None`` without a public URL."""
    return f"{public_url.rstrip('/')}/ns/{namespace}{path}" if public_url else None
