"""Parse the ``sqs_inputs`` setting."""

import re
from typing import NamedTuple

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE, is_namespace
from tocsin.domain.extras import MissingExtra, require_extra
from tocsin.node.setting_checks import split_commas


class SqsInput(NamedTuple):
    """An SQS queue whose messages are recorded as reports for the monitors of one namespace."""

    namespace: str
    credential: str
    url: str


def parse_inputs(text: str) -> list[SqsInput]:
    """Parse comma-separated ``[NAMESPACE/]CREDENTIAL=QUEUE_URL``; raises ``ValueError``."""
    from tocsin.domain.targets.sqs import EXAMPLE_URL, QUEUE_URL  # slow for the CLI

    inputs: dict[str, SqsInput] = {}
    for entry in split_commas(text):
        match = re.fullmatch(r"(?:([^/=]+)/)?([\w.-]+)=(.+)", entry)
        found = SqsInput(*match.groups(DEFAULT_NAMESPACE)) if match else None
        if not (found and is_namespace(found.namespace) and QUEUE_URL.fullmatch(found.url)):
            raise ValueError(
                f"{entry!r} must be [NAMESPACE/]CREDENTIAL=QUEUE_URL, such as aws={EXAMPLE_URL}"
            )
        if inputs.setdefault(found.url, found) is not found:
            raise ValueError(f"{found.url} is listed twice; each namespace needs its own queue")
    return list(inputs.values())


def check_inputs(text: str) -> str:
    """Validate the ``sqs_inputs`` setting, and check that the AWS library is installed."""
    if parse_inputs(text):
        try:
            require_extra("aws", "botocore")
        except MissingExtra as error:
            raise ValueError(str(error)) from None
    return text
