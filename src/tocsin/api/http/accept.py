"""Content negotiation (RFC 9110, 12.5.1)."""


def prefers_html(accept: str) -> bool:
    """Return whether an ``Accept`` header prefers HTML to JSON."""
    html = _find_q_value(accept, "text/html")
    return html is not None and html > (_find_q_value(accept, "application/json") or 0.0)


def _find_q_value(accept: str, media: str) -> float | None:
    """Return the q-value of the most specific matching media range, or ``None``."""
    ranges = {}
    for part in accept.lower().split(","):
        name, *parameters = (chunk.strip() for chunk in part.split(";"))
        ranges[name] = next(
            (_parse_q_value(parameter[2:]) for parameter in parameters if parameter[:2] == "q="),
            1.0,
        )
    for name in (media, media.partition("/")[0] + "/*", "*/*"):
        if name in ranges:
            return ranges[name]
    return None


def _parse_q_value(text: str) -> float:
    try:
        return min(1.0, max(0.0, float(text)))
    except ValueError:
        return 0.0
