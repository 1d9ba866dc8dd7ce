"""Explanations and advice for Slack's error codes."""

from collections.abc import Mapping
from typing import Final

from tocsin.channels.port import NotificationError
from tocsin.delivery.http.message import HttpOutcome
from tocsin.domain.instant import SECOND, Millis

_INSTALL = "install the app again, and store its Bot User OAuth Token (xoxb-…) here"

_PERMANENT: Final[Mapping[str, str]] = {
    "invalid_auth": f"does not accept the token: {_INSTALL}",
    "not_authed": f"got no token: {_INSTALL}",
    "token_revoked": f"says that the token was revoked: {_INSTALL}",
    "token_expired": f"says that the token has expired: {_INSTALL}",
    "account_inactive": f"says that the app was removed from the workspace: {_INSTALL}",
    "not_allowed_token_type": f"does not accept this token type: {_INSTALL}",
    "missing_scope": "says that the app lacks a scope: add chat:write under OAuth & Permissions, "
    "and install the app again",
    "channel_not_found": "finds no channel {channel}: check its name or id, and invite the app "
    "to it, if it is private",
    "not_in_channel": "says that the app is not in {channel}: write /invite @ and the app's name "
    "there",
    "is_archived": "says that {channel} is archived: restore it, or name another channel here",
    "channel_is_archived": "says that the channel is archived: restore it, or make a webhook for "
    "another one",
    "team_not_found": "needs the channel's id with this token: write it instead of the name",
    "restricted_action": "does not let the app post in {channel}: ask an owner of the workspace "
    "to allow it, or name another channel here",
    "restricted_action_read_only_channel": "allows no posts in {channel}: name another channel "
    "here",
    "restricted_action_thread_only_channel": "allows only replies in {channel}: name another "
    "channel here",
    "posting_to_channel_denied": "does not let the app post in {channel}: name another channel "
    "here",
    "no_permission": "does not let the app post in {channel}: invite it there",
    "ekm_access_denied": "says that the workspace's admins stopped all posts: ask them",
    "access_denied": "denies access: ask an admin of the workspace",
    "accesslimited": "does not accept calls from this network: ask an admin of the workspace",
    "team_access_not_granted": "says that the app has no access to this workspace: install it "
    "there",
    "no_service": "does not know this webhook (any more): create a new one and store its URL here",
    "no_active_hooks": "says that this webhook is disabled: create a new one and store its URL "
    "here",
    "no_team": "does not know the webhook's workspace: create a new one and store its URL here",
    "invalid_token": "does not accept the webhook's URL: copy it again",
    "action_prohibited": "does not let this webhook post: ask an admin of the workspace",
    "posting_to_general_channel_denied": "bars this webhook from the general channel: create "
    "one for another channel",
}
"""Errors that persist until somebody changes the configuration."""

_TEMPORARY: Final[Mapping[str, str]] = {
    "ratelimited": "rate limit exceeded",
    "rate_limited": "rate limit exceeded",
    "message_limit_exceeded": "says that the workspace has reached its message limit",
    "internal_error": "reported an internal error",
    "fatal_error": "reported an internal error",
    "rollup_error": "reported an internal error",
    "service_unavailable": "is not available",
    "request_timeout": "did not get the whole message",
    "team_added_to_org": "is moving the workspace to an organization",
    "org_login_required": "is moving the workspace to an organization",
}


class SlackError(NotificationError):
    """Slack rejected a request with the error ``code``."""

    def __init__(
        self, code: str, channel: str = "the channel", *, retry_after: Millis | None = None
    ) -> None:
        self.code = code
        reason = _PERMANENT.get(code) or _TEMPORARY.get(code)
        text = f"Slack {reason.format(channel=channel)}" if reason else "Slack refused the message"
        super().__init__(f"{text} ({code})", retry_after=retry_after, permanent=code in _PERMANENT)


def retry_delay(outcome: HttpOutcome) -> Millis | None:
    """Parse the ``Retry-After`` header."""
    asked = (outcome.retry_after or "").strip()
    return int(asked) * SECOND if asked.isascii() and asked.isdigit() and len(asked) < 7 else None


def transport_error(outcome: HttpOutcome) -> NotificationError | None:
    """Return the error for a network failure, rate limit or server error, otherwise ``None``."""
    if outcome.error_kind is not None:
        # A blocked or malformed address stays so until the configuration changes.
        permanent = outcome.error_kind in {"blocked", "protocol"}
        return NotificationError(f"Slack is unreachable: {outcome.error}", permanent=permanent)
    if outcome.status == 429:
        return SlackError("ratelimited", retry_after=retry_delay(outcome) or SECOND)
    if outcome.status is None or outcome.status >= 500:
        return NotificationError(f"Slack reported an internal error (HTTP {outcome.status})")
    return None
