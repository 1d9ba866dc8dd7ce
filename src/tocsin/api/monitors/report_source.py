"""Identification of the client that sent a monitor report."""

from starlette.requests import Request

from tocsin.services.common.instants import require_instant
from tocsin.services.monitors.json_reports import Sender

MAX_LENGTH = 200


def identify_sender(request: Request) -> Sender:
    """Return the address, host name and send time of the client that sent a monitor report.

    Clients send host and time as headers, because older servers reject unknown body fields.
    """
    headers = request.headers
    address = request.client.host if request.client is not None else None
    sent_at = headers.get("tocsin-sent-at")
    return Sender(
        source=f"{address or 'unknown'} {headers.get('user-agent', '')}".strip()[:MAX_LENGTH],
        host=headers.get("tocsin-host", "")[:MAX_LENGTH] or address,
        sent_at=None if sent_at is None else require_instant(sent_at, "Tocsin-Sent-At"),
    )
