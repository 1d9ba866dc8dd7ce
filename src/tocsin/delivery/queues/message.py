"""Render the message of a queue target."""

from collections.abc import Mapping

from tocsin.delivery.request import (
    CompiledTarget,
    standard_headers,
)
from tocsin.domain.calls.placeholder_values import placeholder_values
from tocsin.domain.calls.placeholders import Template
from tocsin.domain.targets.message import MessageTarget
from tocsin.store.port import Claim


class Message:
    """The body and headers to send to a queue. A manual run's input replaces the job's body."""

    def __init__(self, target: MessageTarget, claim: Claim, secrets: Mapping[str, str]) -> None:
        execution = claim.execution
        number = len(execution.attempts) + 1
        values = self._values = placeholder_values(claim.job, execution, number)
        values.update(secrets)
        compiled = CompiledTarget(target.request)
        kind, self.body = compiled.execution_body(execution, values)
        self.id = execution.id
        headers = compiled.headers(values, kind)
        self.headers = dict(headers[: len(target.request.headers)])  # Without the default type.
        self.content_type = {name.lower(): value for name, value in headers}.get("content-type")
        lines = standard_headers(execution, number, 0).splitlines()
        self.standard_headers = dict(
            line.split(": ", 1) for line in lines if not line.startswith("webhook-")
        )

    def render(self, template: str) -> str:
        """Fill in the placeholders of a template, such as a routing key, for this attempt."""
        return Template.parse(template).render(self._values)
