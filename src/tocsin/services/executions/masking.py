"""Mask secrets in the output and results that workers report, even if split between chunks."""

import codecs
import hashlib
import json
from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from msgspec.structs import replace

from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult, update_attempt
from tocsin.domain.executions.declared_outputs import Found, refuse_secrets
from tocsin.domain.executions.output import NewOutput, OutputShare
from tocsin.domain.secrets.value_masking import Mask
from tocsin.pacing import run_aside
from tocsin.services.secrets.master_key_encryption import KEY_BYTES, Cipher, DecryptionError


def report_cipher(report_secret: str) -> Cipher:
    """Return a cipher whose key comes from the secret part of a report URL.

    Every report contains that secret, so any node can decrypt while it handles a report, even
    without a master key. The store holds only a hash from which the key cannot be derived.
    """
    return Cipher([hashlib.blake2b(report_secret.encode(), digest_size=KEY_BYTES).digest()])


def encrypt_tokens(tokens: Collection[str], report_secret: str) -> str:
    """Encrypt the access tokens sent to a target, so that its reports can be masked later."""
    return report_cipher(report_secret).encrypt(json.dumps(list(tokens)), "tokens")


def decrypt_tokens(encrypted: str, report_secret: str) -> list[str]:
    """Decrypt the output of ``encrypt_tokens``."""
    return list(json.loads(report_cipher(report_secret).decrypt(encrypted, "tokens")))


async def mask_json(mask: Mask, value: Any, namespace: str) -> Any:
    """Mask the strings of a JSON value, in a thread if that is slow."""
    if mask.is_slow(len(str(value))):
        return await run_aside(namespace, partial(mask.mask_json, value))
    return mask.mask_json(value)


class ReportMasker:
    """Masks secrets in the output and the result of one attempt.

    If a chunk ends with the start of a secret, that part is stored encrypted until the next chunk.
    The job's ``typed`` credentials are masked last, and never in the values of its ``outputs``.
    """

    def __init__(
        self, secrets: Mapping[str, str], token: str | None, cipher: Cipher | None, typed: Mask
    ) -> None:
        """``secrets`` has the name of each value, which is empty unless it is a stored secret."""
        self._typed = typed
        self._mask = Mask([*secrets, *filter(None, [token])], secrets)
        # The random token holds nothing back, or output would appear at random times.
        self._partial_secret_length = Mask([*secrets, *typed.values]).partial_secret_length
        self._cipher = cipher

    def append(self, run: DeferredRun, data: bytes, offset: int | None) -> DeferredRun:
        """Mask a chunk and append it to a run's output, skipping bytes received before."""
        expected = run.attempt.output_offset
        start = expected if offset is None else offset
        data = data[max(0, expected - start) :]
        if not data:
            return run
        skipped = max(0, start - expected)
        if skipped:
            run = self.flush(run)
        decoder = codecs.getincrementaldecoder("utf-8")("replace")
        text = self._mask(decoder.decode(self._decrypt_buffered_output(run) + data))
        ready = len(text) - self._partial_secret_length(self._typed(text))
        run = update_attempt(
            run,
            output_offset=expected + skipped + len(data),
            buffered_output=self._encrypt_buffered_output(
                run, text[ready:].encode() + decoder.getstate()[0]
            ),
        )
        if ready or skipped:
            run = self._add(run, text[:ready], skipped=skipped)
        return self.flush(run) if run.attempt.reported else run

    def append_lines(self, run: DeferredRun, lines: bytes, share: OutputShare) -> DeferredRun:
        """Mask whole lines of one of several runners, and append them to a run's output."""
        text = self._typed(self._mask(lines.decode(errors="replace")))
        new = (NewOutput(text=text, share=share),) if text else ()
        return replace(run, output=(*run.output, *new))

    def flush(self, run: DeferredRun) -> DeferredRun:
        """Append the output that was buffered because it might have been the start of a secret."""
        if not run.attempt.buffered_output:
            return run
        buffered = self._decrypt_buffered_output(run).decode(errors="replace")
        run = update_attempt(run, buffered_output="")
        return self._add(run, self._mask(buffered, truncated=True), truncated=True)

    def _add(
        self, run: DeferredRun, text: str, *, skipped: int = 0, truncated: bool = False
    ) -> DeferredRun:
        new = NewOutput(text=self._typed(text, truncated=truncated), skipped=skipped)
        return replace(run, output=(*run.output, new))

    async def mask_result(self, result: WorkerResult, namespace: str) -> WorkerResult:
        """Mask the error and the details of a result."""
        error, details = await mask_json(self._mask, [result.error, result.details], namespace)
        return replace(result, error=error and self._typed(error), details=details)

    def refuse_secrets(self, found: Found) -> Found:
        """Make each output unusable that contains a secret."""
        return refuse_secrets(found, self._mask)

    def _encrypt_buffered_output(self, run: DeferredRun, data: bytes) -> str:
        if not data or self._cipher is None:  # Without a master key there are no secrets.
            return data.hex()
        return self._cipher.encrypt(data.hex(), run.execution.id)

    def _decrypt_buffered_output(self, run: DeferredRun) -> bytes:
        buffered = run.attempt.buffered_output
        with suppress(DecryptionError, ValueError):  # The master key has changed.
            if buffered and self._cipher is not None:
                buffered = self._cipher.decrypt(buffered, run.execution.id)
            return bytes.fromhex(buffered)
        return b""
