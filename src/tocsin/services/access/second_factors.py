"""Adding, replacing and removing one's own second factor.

Nothing is stored until a code confirms the app. The browser holds the new secret meanwhile, in
an encrypted token, so an abandoned enrolment leaves the earlier app working.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from tocsin.domain.access.people import Person
from tocsin.domain.access.second_factor import SecondFactor, hash_recovery_code
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.instant import MINUTE, Millis
from tocsin.services.access import one_time_codes
from tocsin.services.access.account_changes import AccountChanges
from tocsin.services.access.code_verifier import decrypt_secret
from tocsin.services.access.directory import Directory
from tocsin.services.access.passwords import ClientAddress, PasswordService
from tocsin.services.access.people_schemas import ConfirmAppIn, ReauthenticationIn
from tocsin.services.common.validation import validate_input
from tocsin.services.secrets.master_key_encryption import Cipher, DecryptionError

ENROLMENT_LIFETIME: Millis = 15 * MINUTE


@dataclass(frozen=True, kw_only=True, slots=True)
class NewApp:
    """A secret for an authenticator app, and the token with which to confirm it."""

    secret: str
    url: str
    token: str


class SecondFactorService(AccountChanges):
    """Changes the caller's second factor. Each change ends all sessions, and starts a new one."""

    def __init__(
        self,
        *,
        directory: Directory,
        passwords: PasswordService,
        cipher: Cipher | None,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(directory=directory, now=now, new_id=new_id)
        self._passwords = passwords
        self._sessions = passwords.sessions
        self._cipher = cipher

    async def get(self) -> tuple[SecondFactor | None, bool]:
        """Return the caller's second factor, and whether they must have one."""
        if (user := self._scope.user) is None or not user.is_account:
            return None, False
        account = await self._passwords.get_own_account(user)
        return account.second_factor, self._sessions.requires_second_factor

    async def start(self, data: object, client: ClientAddress, base_url: str) -> NewApp:
        """Generate a secret for a caller who proves who they are."""
        fields = validate_input(ReauthenticationIn, data)
        cipher = self._require_cipher()
        account = await self._passwords.reauthenticate(self._scope.user, fields, client)
        secret, expires_at = one_time_codes.new_app_secret(), self._now() + ENROLMENT_LIFETIME
        return NewApp(
            secret=secret,
            url=one_time_codes.otpauth_url(secret, account.name, base_url),
            token=cipher.encrypt(f"{secret} {expires_at}", _token_context(account)),
        )

    async def confirm(self, data: object, client: ClientAddress) -> tuple[Sequence[str], str]:
        """Store the new app; return the recovery codes and the token of the new session."""
        fields = validate_input(ConfirmAppIn, data)
        account = await self._passwords.get_own_account(self._scope.user)
        secret = self._read_token(fields["token"], account)
        # Attempts are not limited, because whoever was given the token was given the secret too.
        if (step := one_time_codes.find_step(secret, fields["code"], self._now())) is None:
            raise InvalidInput.of("code", "is wrong; check that your phone's clock is right")
        codes = [one_time_codes.new_recovery_code() for _ in range(one_time_codes.RECOVERY_CODES)]
        factor_id = self._new_id()
        factor = SecondFactor(
            id=factor_id,
            encrypted_secret="",
            last_step=step,
            recovery_hashes=tuple(hash_recovery_code(factor_id, code) for code in codes),
        )
        account = replace(account, second_factor=self._with_secret(factor, secret))
        return codes, await self._save_and_sign_in("person.add_second_factor", account, client)

    async def remove(self, data: object, client: ClientAddress) -> str:
        """Remove the second factor; return the token of the new session."""
        fields = validate_input(ReauthenticationIn, data)
        factor, is_required = await self.get()
        if factor is None:
            raise Conflict("you have no second factor", code="no_second_factor")
        if is_required:
            message = "this server requires a second factor; replace yours instead"
            raise Conflict(message, code="second_factor_required")
        account = await self._passwords.reauthenticate(self._scope.user, fields, client)
        account = replace(account, second_factor=None)
        return await self._save_and_sign_in("person.remove_second_factor", account, client)

    async def reencrypt_all(self) -> tuple[int, list[str]]:
        """Encrypt every secret with the first master key; return the count and the unreadable."""
        if self._cipher is None:
            return 0, []
        done, unreadable = 0, []
        for listed in await self._store.list_people():
            account: Person | None = listed
            while account and (factor := account.second_factor):
                if self._cipher.is_current(factor.encrypted_secret):
                    break
                if (secret := decrypt_secret(factor, self._cipher)) is None:
                    unreadable.append(f"the second factor of {account.name}")
                    break
                account = replace(account, second_factor=self._with_secret(factor, secret))
                if await self._store.replace_account(account, audit=()):
                    done += 1
                # A simultaneous sign-in makes the write fail, and keeps the old encryption.
                account = await self._store.get_person(account.id)
        return done, unreadable

    async def _save_and_sign_in(self, action: str, account: Person, client: ClientAddress) -> str:
        await self._save(account, self._audit(action, account, account.roles, account.roles))
        return await self._sessions.create_account_session(account, client.address)

    def _with_secret(self, factor: SecondFactor, secret: str) -> SecondFactor:
        encrypted = self._require_cipher().encrypt(secret, factor.encryption_context)
        return replace(factor, encrypted_secret=encrypted)

    def _read_token(self, token: str, account: Person) -> str:
        with suppress(DecryptionError):
            secret, until = self._require_cipher().decrypt(token, _token_context(account)).split()
            if self._now() < int(until):
                return secret
        raise Conflict("this QR code is no longer valid; start again", code="expired")

    def _require_cipher(self) -> Cipher:
        if self._cipher is None:
            raise Conflict(
                "a second factor needs a master key; set TOCSIN_SECRET_KEY on every node",
                code="no_master_key",
            )
        return self._cipher


def _token_context(account: Person) -> str:
    """Bind a token to the password and the second factor with which it was obtained."""
    return f"new second factor {account.id} {account.session_stamp}"
