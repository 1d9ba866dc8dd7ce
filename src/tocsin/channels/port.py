"""The interface that every channel kind implements."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager, nullcontext, suppress
from dataclasses import dataclass
from typing import Protocol, TypeAlias
from urllib.parse import urlsplit

from tocsin.channels.settings import Setting, SettingType, SettingValues, validate_settings
from tocsin.delivery.http.message import HttpOutcome, HttpRequest
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.errors import FieldProblem
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.engine.notifier_port import NotificationError

__all__ = ["Channel", "ChannelKind", "NotificationError", "Transport"]


@dataclass(frozen=True, kw_only=True, slots=True)
class Transport:
    """The network functions given to a channel, restricted by the outbound (egress) rules."""

    call: Callable[[HttpRequest], Awaitable[HttpOutcome]]
    addresses: Callable[[str, int], Awaitable[list[str]]]
    """Resolve a host to its allowed addresses; raises ``NotificationError`` if it has none."""
    sign: Callable[[str, Millis, bytes], str | None]
    """Compute the ``webhook-signature`` of an id, time and body; ``None`` without a key."""
    throttle: Callable[[str], AbstractAsyncContextManager[object]] = nullcontext
    """A context manager that limits posts to one per second and destination."""


ConnectionProbe: TypeAlias = Callable[[str], Awaitable[str | None]]
"""Connects to the server of a URL without a request, and returns the error if that fails."""


class Channel(Protocol):
    """A destination for notifications."""

    async def notify(self, notice: Notification) -> str | None:
        """Send a notification, and return state to keep, such as the posted message's id.

        The state is passed back as ``reference`` in the incident's next notification. A channel
        that cannot edit messages may skip a ``quiet`` notification and return ``None``, which keeps
        the old state and does not count as a delivery. Raises ``NotificationError`` if delivery
        fails.
        """


class ChannelKind:
    """A channel type, such as ``slack``, which validates settings and creates channels."""

    name: str
    """The kind's identifier in the API and in files, such as ``slack``."""
    title: str
    """The kind's display name, such as ``Microsoft Teams``."""
    settings: tuple[Setting, ...]
    channel_class: Callable[[SettingValues, Transport], Channel]

    @property
    def unavailable_reason(self) -> str | None:
        """The reason why this server cannot use this kind of channel, or ``None`` if it can."""
        return None

    @property
    def secret_names(self) -> frozenset[str]:
        """The names of the settings that are always encrypted and never shown."""
        return frozenset(setting.name for setting in self.settings if setting.secret)

    def credential_names(self, settings: Mapping[str, Json]) -> frozenset[str]:
        """Return the names of the secret settings, and of the URLs that may contain a token."""
        return self.secret_names | SettingValues(self.settings, settings).secret_url_names()

    def destination_settings(self, settings: Mapping[str, Json]) -> Mapping[str, str]:
        """Return the settings that determine where credentials are sent."""
        values = SettingValues(self.settings, settings)
        return {
            setting.name: values.text(setting.name)
            for setting in self.settings
            if setting.address or setting.form is SettingType.URL
        }

    def list_endpoints(self, settings: Mapping[str, Json]) -> list[tuple[str, int]]:
        """Return the hosts and ports that settings name, as far as they need no secret."""
        values = SettingValues(self.settings, settings)
        endpoints = []
        for setting in self.settings:
            if setting.form is SettingType.URL:
                with suppress(ValueError):
                    url = urlsplit(values.text(setting.name))
                    if url.hostname:
                        default = 443 if url.scheme == "https" else 80
                        endpoints.append((url.hostname, url.port or default))
        return endpoints

    def validate(self, settings: Mapping[str, Json]) -> list[FieldProblem]:
        """Return an error for each channel setting that is unknown, missing or invalid."""
        return validate_settings(self.settings, settings)

    def validate_change(
        self, _settings: Mapping[str, Json], _stored: Mapping[str, Json], /
    ) -> list[FieldProblem]:
        """Return the errors that only prevent saving, because stored channels may have them."""
        return []

    async def probe(
        self, settings: Mapping[str, Json], _transport: Transport, connect: ConnectionProbe
    ) -> None:
        """Reach the service without notifying anyone; raises ``NotificationError`` on failure."""
        values = SettingValues(self.settings, settings)
        names = [setting.name for setting in self.settings if setting.form is SettingType.URL]
        # A URL that the user gave makes the default ones unused.
        for name in [name for name in names if settings.get(name)] or names:
            if values.text(name) and (error := await connect(values.text(name))):
                raise NotificationError(error)

    def make(self, settings: Mapping[str, Json], transport: Transport) -> Channel:
        """Create a channel from validated settings."""
        return self.channel_class(SettingValues(self.settings, settings), transport)
