"""Checking a code of an account's second factor, and using it up."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TypeAlias

from tocsin.domain.access.audit import ANONYMOUS, Actor, AuditEntry
from tocsin.domain.access.failure_limits import lockout_error
from tocsin.domain.access.people import Person
from tocsin.domain.access.second_factor import SecondFactor
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import HOUR, Millis
from tocsin.services.access.account_changes import contention_error
from tocsin.services.access.directory import DirectoryStore
from tocsin.services.access.one_time_codes import find_step, is_app_code
from tocsin.services.secrets.master_key_encryption import Cipher, DecryptionError

WINDOW: Millis = HOUR
MAX_WRONG_CODES = 10
"""For each second factor within ``WINDOW``. Recovery codes have a count of their own."""

BuildAudit: TypeAlias = Callable[[str, Actor], Sequence[AuditEntry]]
"""Builds the account's audit entries for an action."""


class CodeVerifier:
    """Checks the code of somebody who has already shown a password or a reset link."""

    def __init__(
        self, *, store: DirectoryStore, cipher: Cipher | None, now: Callable[[], Millis]
    ) -> None:
        self._store = store
        self._cipher = cipher
        self._now = now

    async def use(self, account: Person, code: str | None, build_audit: BuildAudit) -> Person:
        """Use a code up, if the account has a second factor; return the account as now stored."""
        if (factor := account.second_factor) is None:
            return account
        if code is None:
            message = "is required: enter the code from your authenticator app, or a recovery code"
            raise InvalidInput.of("code", message, "required")
        secret = self._require_secret(factor) if is_app_code(code) else None
        # Not named after the password, so that a reset link gives no further attempts.
        counter = f"{'app' if secret else 'recovery'} codes {factor.id}"
        await self._take_attempt(counter)
        now = self._now()
        if secret:
            used = factor.use_step(find_step(secret, code, now))
        else:
            used = factor.use_recovery_code(code)
        if used is None:
            limits = {f"audit {counter}": MAX_WRONG_CODES}
            audit = build_audit("person.fail_code", ANONYMOUS)
            await self._store.take_attempt(limits, now=now, window=WINDOW, audit=audit)
            raise InvalidInput.of("code", "is wrong or already used; try the next one")
        await self._store.refund_attempt([counter])
        account = replace(account, second_factor=used)
        audit = () if secret else build_audit("person.use_recovery_code", account.user.actor)
        # The write depends on the version, so only one of two simultaneous uses succeeds.
        if not await self._store.replace_account(account, audit=audit):
            raise contention_error(account)
        return replace(account, version=account.version + 1)

    async def _take_attempt(self, counter: str) -> None:
        now = self._now()
        until = await self._store.take_attempt({counter: MAX_WRONG_CODES}, now=now, window=WINDOW)
        if until is not None:
            raise lockout_error("codes", until - now, "ask an admin to reset your second factor")

    def _require_secret(self, factor: SecondFactor) -> str:
        if (secret := decrypt_secret(factor, self._cipher)) is None:
            message = (
                "cannot be checked, because the server lacks a master key; use a recovery code"
            )
            raise InvalidInput.of("code", message, "secret_unreadable")
        return secret


def decrypt_secret(factor: SecondFactor, cipher: Cipher | None) -> str | None:
    """Return the app's secret, or ``None`` if no master key decrypts it."""
    if cipher is None:
        return None
    try:
        return cipher.decrypt(factor.encrypted_secret, factor.encryption_context)
    except DecryptionError:
        return None
