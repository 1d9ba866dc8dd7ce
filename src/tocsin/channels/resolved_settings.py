"""A stored channel's settings with its credentials decrypted and its secrets filled in."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Self

from tocsin.channels.port import Channel, ChannelKind, NotificationError, Transport
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.secrets.references import SecretUnavailable
from tocsin.domain.secrets.value_masking import Mask
from tocsin.services.alerts.channel_secrets import ChannelSecrets
from tocsin.services.alerts.channels import decrypted_settings, is_undecryptable
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.store.port.documents import Document


class ResolvedSettings:
    """The settings to send with. They come from memory, and so outlast a database outage."""

    def __init__(self, document: Document, cipher: Cipher | None, vault: Vault) -> None:
        """Raise ``NotificationError`` if this node knows no value of one of the secrets."""
        if is_undecryptable(document, cipher):
            raise NotificationError(
                "no master key of this node decrypts the channel's credentials; add the key that "
                "encrypted them to TOCSIN_SECRET_KEY, or enter them again",
                permanent=True,
            )
        self._written = ChannelSecrets(decrypted_settings(document, cipher))
        self._secrets = self._written.known_values(vault, document.namespace)
        for name in self._written.names:
            if name not in self._secrets:
                raise _missing_secret_error(vault, document.namespace, name)
        self.values = self._written.resolve(self._secrets)

    @classmethod
    async def load(cls, document: Document, cipher: Cipher | None, vault: Vault) -> Self:
        """Resolve the settings, and first look for the secrets that this node has no value of."""
        written = ChannelSecrets(decrypted_settings(document, cipher))
        if missing := written.names - written.known_values(vault, document.namespace).keys():
            await vault.refresh()
            with suppress(SecretUnavailable):
                await vault.ensure_loaded(document.namespace, missing)
        return cls(document, cipher, vault)

    def make_channel(self, kind: ChannelKind, transport: Transport) -> Channel:
        """Create the channel; raises ``NotificationError`` if the settings are invalid."""
        if problems := self._written.hide_values(kind.validate(self.values), self._secrets):
            where = "; ".join(f"{problem.field} {problem.message}" for problem in problems)
            raise NotificationError(f"the channel's settings are invalid: {where}", permanent=True)
        channel = kind.make(self.values, transport)
        return _MaskedChannel(channel, self) if self._secrets else channel

    @contextmanager
    def masking_errors(self) -> Iterator[None]:
        """Mask the secrets in the message of a ``NotificationError``."""
        try:
            yield
        except NotificationError as error:
            error.args = (Mask(self._secrets.values())(str(error), truncated=True),)
            raise error from None


class _MaskedChannel:
    def __init__(self, channel: Channel, settings: ResolvedSettings) -> None:
        self._channel = channel
        self._settings = settings

    async def notify(self, notice: Notification) -> str | None:
        with self._settings.masking_errors():
            return await self._channel.notify(notice)


def _missing_secret_error(vault: Vault, namespace: str, name: str) -> NotificationError:
    external = vault.external.secrets.get((namespace, name))
    if external is not None:
        reason = external.error or "there is no response yet"
        return NotificationError(f"cannot read the secret {name} from {external.source}: {reason}")
    return NotificationError(
        f"the secret {name} does not exist, or cannot be decrypted; "
        f"set it with `tocsin secrets set {name}`",
        permanent=True,
    )
