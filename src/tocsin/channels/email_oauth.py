"""OAuth 2.0 access tokens for SMTP (RFC 6749, sections 4.4 and 6)."""

import asyncio
from typing import Final
from urllib.parse import urlencode, urlsplit

from tocsin.channels.json_client import JsonClient
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues
from tocsin.domain.errors import FieldProblem
from tocsin.domain.instant import MINUTE, SECOND, Millis

OAUTH_SETTINGS: Final = (
    Setting(
        name="oauth_token_url",
        section="OAuth",
        description="The provider's token endpoint, to sign in with OAuth instead of a password.",
        form=SettingType.URL,
        example="https://login.microsoftonline.com/TENANT/oauth2/v2.0/token",
    ),
    Setting(
        name="oauth_client_id",
        section="OAuth",
        description="The client id of your OAuth application.",
    ),
    Setting(
        name="oauth_client_secret",
        section="OAuth",
        description="The application's client secret.",
        secret=True,
    ),
    Setting(
        name="oauth_scope",
        section="OAuth",
        description="The scope to request. Microsoft 365 needs one.",
        example="https://outlook.office365.com/.default",
    ),
    Setting(
        name="oauth_refresh_token",
        section="OAuth",
        description="A refresh token of the user. Gmail needs one.",
        secret=True,
    ),
)


def validate_oauth_settings(values: SettingValues) -> list[FieldProblem]:
    """Check that the OAuth settings are either absent or complete."""
    if not any(values.text(setting.name) for setting in OAUTH_SETTINGS):
        return []
    problems = [
        FieldProblem(field=field, message="is required with OAuth", code="required")
        for field in ("user", "oauth_token_url", "oauth_client_id", "oauth_client_secret")
        if not values.text(field)
    ]
    if values.text("password"):
        problems.append(
            FieldProblem(field="password", message="cannot be combined with OAuth; remove it")
        )
    url = urlsplit(values.text("oauth_token_url"))
    if url.scheme == "http" and url.hostname not in {"localhost", "127.0.0.1", "::1"}:
        message = "must be an https:// URL, because it receives the client secret"
        problems.append(FieldProblem(field="oauth_token_url", message=message))
    return problems


class TokenSource:
    """Requests access tokens, and caches each until shortly before it expires."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        fields = ("client_id", "client_secret", "scope", "refresh_token")
        form = {field: value for field in fields if (value := values.text(f"oauth_{field}"))}
        grant = "refresh_token" if "refresh_token" in form else "client_credentials"
        self._body = urlencode({"grant_type": grant, **form}).encode()
        self._url = values.text("oauth_token_url")
        advice = "check the oauth_ settings; client secrets and refresh tokens can expire"
        self._client = JsonClient(
            "the OAuth provider",
            transport,
            secrets=[form["client_secret"], form.get("refresh_token", ""), *values.url_secrets()],
            advice={400: advice, 401: advice, 404: "check oauth_token_url"},
        )
        self._lock = asyncio.Lock()
        self._token = ""
        self._expires_at: Millis = 0

    async def get(self, now: Millis) -> str:
        """Return a cached or new access token; raise ``NotificationError`` if none is issued."""
        async with self._lock:
            if now >= self._expires_at:
                await self._request(now)
            return self._token

    def invalidate(self) -> None:
        """Discard the cached token."""
        self._expires_at = 0

    async def _request(self, now: Millis) -> None:
        headers = [("Content-Type", "application/x-www-form-urlencoded")]
        response = await self._client.send("POST", self._url, self._body, now=now, headers=headers)
        token, seconds = response.get("access_token"), response.get("expires_in")
        if not isinstance(token, str) or not token:
            raise NotificationError(
                "the OAuth provider returned no access token: check oauth_token_url"
            )
        self._token = token
        self._expires_at = now + seconds * SECOND - 2 * MINUTE if isinstance(seconds, int) else 0
