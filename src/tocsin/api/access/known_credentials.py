"""The JSON of the credentials that a removal or a demotion leaves behind."""

from collections.abc import Iterable
from typing import Annotated

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.domain.access.credentials import CredentialKind
from tocsin.services.access.credential_review import Holding, Review


# The names of these two classes are released as schemas of the OpenAPI document.
class HeldCredentialOut(TypedDict):
    """A credential, without its value."""

    kind: CredentialKind
    namespace: str
    name: Annotated[str, Field(description="For a trigger URL its job, for a link its account.")]
    effect: Annotated[str, Field(description="What stops working if it is revoked.")]


class HeldCredentialsOut(TypedDict):
    """The credentials that give more than a person's remaining roles."""

    held: Annotated[list[HeldCredentialOut], Field(description="Shown to them, and valid.")]
    revoked: list[HeldCredentialOut]
    unknown: Annotated[list[HeldCredentialOut], Field(description="Anybody may have seen these.")]
    elsewhere: Annotated[
        int, Field(description="How many they hold in other namespaces, whose admins are notified.")
    ]
    consider: Annotated[list[str], Field(description="What else they may know or control.")]


def review_json(review: Review) -> HeldCredentialsOut:
    """Render a review."""
    return {
        "held": _holdings_json(review.known),
        "revoked": _holdings_json(review.revoked),
        "unknown": _holdings_json(review.unknown),
        "elsewhere": len(review.elsewhere),
        "consider": review.consider,
    }


def _holdings_json(holdings: Iterable[Holding]) -> list[HeldCredentialOut]:
    return [
        {"kind": kind, "namespace": namespace, "name": name, "effect": effect}
        for (kind, namespace, name, *_), effect in holdings
    ]
