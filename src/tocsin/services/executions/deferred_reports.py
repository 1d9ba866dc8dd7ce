"""Handle reports on deferred attempts, whose work continues after the target has responded."""

import hmac
from collections.abc import Callable, Mapping
from typing import Any

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.deferred import attempts as deferred
from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult
from tocsin.domain.deferred.report_token import ReportToken
from tocsin.domain.errors import NotFound, StoreUnavailable
from tocsin.domain.executions.declared_outputs import read_members
from tocsin.domain.executions.output_keywords import check_output, check_values, search_output
from tocsin.domain.executions.typed_masks import find_typed_mask
from tocsin.domain.instant import Millis
from tocsin.domain.secrets.references import SecretUnavailable
from tocsin.domain.secrets.value_masking import Mask
from tocsin.services.executions.masking import ReportMasker, decrypt_tokens, report_cipher
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.store.port import DeferredStore


class DeferredService:
    """Records the heartbeats, output and results of work that continues after a 202 response.

    A token authorizes each report; an unknown attempt or a wrong token raises ``NotFound``.
    """

    def __init__(
        self,
        *,
        store: DeferredStore,
        bus: Bus,
        now: Callable[[], Millis],
        vault: Vault,
        cipher: Cipher | None,
    ) -> None:
        self._store = store
        self._bus = bus
        self._now = now
        self._vault = vault
        self._cipher = cipher

    async def heartbeat(self, token: str) -> DeferredRun:
        """Record that the worker of a deferred attempt is still running."""
        found, _ = await self._authorize(token)
        return await self.update(found.execution.id, found.attempt.number, deferred.heartbeat)

    async def append_output(self, token: str, data: bytes, offset: int | None) -> DeferredRun:
        """Store output, which also counts as a heartbeat.

        ``offset`` is the position of ``data`` in the attempt's output, by default its end. Bytes
        that were sent before are ignored, and a gap is shown as omitted output.
        """
        found, secret = await self._authorize(token)
        masker = await self.build_masker(found, secret)

        def decide(run: DeferredRun, now: Millis) -> DeferredRun:
            run = search_output(deferred.heartbeat(run, now), data, offset)
            return masker.append(run, data, offset)

        return await self.update(found.execution.id, found.attempt.number, decide)

    async def finish(
        self, token: str, result: WorkerResult, written: Mapping[str, Any]
    ) -> DeferredRun:
        """Store the result of a deferred attempt. Any later result is ignored.

        ``written`` is the result's details, with each number as the text that the worker sent.
        """
        found, secret = await self._authorize(token)
        masker = await self.build_masker(found, secret)
        masked = await masker.mask_result(result, found.attempt.namespace)
        names = found.attempt.outputs.names if found.attempt.outputs else ()
        values = masker.refuse_secrets(read_members(names, written))

        def decide(run: DeferredRun, now: Millis) -> DeferredRun:
            run = masker.flush(run)
            cure = "report it as a member of the result's `details`"
            checked = check_values(run, check_output(run, masked, now), values, cure)
            return deferred.finish(run, checked, now)

        return await self.update(found.execution.id, found.attempt.number, decide)

    async def update(
        self, execution_id: str, number: int, decide: Callable[[DeferredRun, Millis], DeferredRun]
    ) -> DeferredRun:
        """Lock a deferred run, store the state that ``decide`` returns, and publish the change."""
        now = self._now()
        done = await self._store.update_run(
            execution_id, number, lambda run: decide(run, now), now=now
        )
        if done is None:
            raise unknown_run_error()
        if done.changed:
            self._bus.publish(ExecutionsChanged(executions=done.changed, deferred=True))
        return done.run

    async def _authorize(self, text: str) -> tuple[DeferredRun, str]:
        """Return the run that a token belongs to, and the token's secret part."""
        token = ReportToken.parse(text)
        if token is not None:
            run = await self._store.get_run(token.execution_id, token.number)
            if run is not None and hmac.compare_digest(token.hash, run.attempt.token_hash or ""):
                return run, token.secret
        raise unknown_run_error()

    async def build_masker(self, run: DeferredRun, secret: str | None = None) -> ReportMasker:
        """Return a ``ReportMasker`` that hides the secrets which were sent to a run's worker."""
        namespace, names = run.attempt.namespace, run.attempt.secrets
        try:
            await self._vault.ensure_loaded(namespace, names)
        except SecretUnavailable:
            raise StoreUnavailable("a secret to be masked is unavailable; try again") from None
        values = {
            value: name for name in names for value in self._vault.unexpired_values(namespace, name)
        }
        cipher = self._cipher
        if secret is not None and run.attempt.encrypted_tokens:
            values |= dict.fromkeys(decrypt_tokens(run.attempt.encrypted_tokens, secret), "")
            cipher = report_cipher(secret)
        typed = find_typed_mask(run.job.spec.target).values if run.job else ()
        return ReportMasker(values, secret, cipher, Mask([*typed, *run.attempt.typed]))


def unknown_run_error() -> NotFound:
    """Build the error for a report about an unknown attempt, or with a wrong token."""
    return NotFound("there is no such run; the URL is wrong, or it has been deleted")
