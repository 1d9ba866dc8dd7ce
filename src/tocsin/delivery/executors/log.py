"""The executor of ``log`` targets."""

from collections.abc import Mapping
from typing import override

import structlog

from tocsin.delivery.executors.base import Executor, Outcome
from tocsin.domain.calls.placeholder_values import placeholder_values
from tocsin.domain.calls.placeholders import Template
from tocsin.domain.targets.log import LogTarget
from tocsin.store.port import Claim

log = structlog.stdlib.get_logger("tocsin.reminder")


class LogExecutor(Executor):
    """Writes the target's text to the log."""

    kind = LogTarget.kind
    capabilities = frozenset[str]()

    @override
    async def execute(self, claim: Claim, secrets: Mapping[str, str]) -> Outcome:
        execution, target = claim.execution, claim.job.spec.target
        assert isinstance(target, LogTarget)  # noqa: S101  # routed by kind
        values = placeholder_values(claim.job, execution, len(execution.attempts) + 1)
        text = Template.parse(target.text).render(values)
        log.info("reminder", text=text, job=execution.job_name, execution_id=execution.id)
        return Outcome()
