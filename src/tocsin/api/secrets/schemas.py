"""Response schemas for secrets and signing keys."""

from typing import Annotated, Any

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant, page_schema
from tocsin.domain.instant import format_instant, format_optional
from tocsin.services.secrets.service import SecretView, SigningView


class SecretOut(TypedDict):
    """A secret, without its value."""

    name: str
    version: Annotated[int, Field(description="Increases with each change.")]
    created_at: Instant
    updated_at: Instant
    previous_until: Annotated[
        Instant | None,
        Field(description="When the previous value stops signing."),
    ]
    used_by: Annotated[int, Field(description="How many jobs use it.")]
    also_used_by: Annotated[list[str], Field(description="Its credentials and channels, in words.")]
    source: Annotated[str | None, Field(description="null: Tocsin stores the value.")]
    in_body: Annotated[bool, Field(description="Whether a job's body may use it.")]
    error: Annotated[
        str | None, Field(description="Why the responding node's last read of the source failed.")
    ]


SecretPage = page_schema("SecretPage", SecretOut, "All secrets, by name.")


class RekeyOut(TypedDict):
    """The result of re-encrypting all secrets with a new master key."""

    rekeyed: Annotated[int, Field(description="Number of re-encrypted secrets.")]


class SigningOut(TypedDict):
    """The signing key of the namespace, without its value."""

    version: int
    created_at: Instant
    updated_at: Instant
    previous_until: Annotated[
        Instant | None, Field(description="When the previous key stops signing.")
    ]
    shown: Annotated[bool, Field(description="Whether it was shown, which happens once.")]


class SigningKeyOut(SigningOut):
    """The signing key with its value."""

    secret: Annotated[str, Field(examples=["whsec_…"])]


def secret_json(view: SecretView) -> dict[str, Any]:
    """Render a secret's metadata as JSON, without its value."""
    return {
        "name": view.name,
        "version": view.version,
        "created_at": format_instant(view.created_at),
        "updated_at": format_instant(view.updated_at),
        "previous_until": format_optional(view.previous_until),
        "used_by": view.used_by,
        "also_used_by": [f"the {own.kind} {own.name}" for own in view.documents],
        "source": view.source,
        "in_body": view.in_body,
        "error": view.error,
    }


def signing_json(view: SigningView, value: str | None = None) -> dict[str, Any]:
    """Render a signing key's metadata as JSON, adding the secret ``value`` if given."""
    rendered = {
        "version": view.version,
        "created_at": format_instant(view.created_at),
        "updated_at": format_instant(view.updated_at),
        "previous_until": format_optional(view.previous_until),
        "shown": view.shown,
    }
    return rendered if value is None else {**rendered, "secret": value}
