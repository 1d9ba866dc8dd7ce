"""How an attempt failed, in a few words."""

from collections.abc import Mapping
from typing import Final

ERROR_LABELS: Final[Mapping[str, str]] = {
    "timeout": "timed out",
    "connection": "connection failed",
    "dns": "host not found",
    "tls": "TLS error",
    "protocol": "invalid HTTP response",
    "http_status": "unexpected status",
    "redirect": "redirect not followed",
    "blocked": "address not allowed",
    "too_large": "response too large",
    "exception": "raised an exception",
    "exit": "command failed",
    "keyword": "keyword check",
    "expect": "unexpected number",
    "output": "missing or unusable output",
    "not_started": "not started",
    "runner_lost": "outcome unknown",
    "cancelled": "call cancelled",
    "lost": "node lost",
}
"""By the value of an ``ErrorKind``, whose module is too slow for the command line to import."""
