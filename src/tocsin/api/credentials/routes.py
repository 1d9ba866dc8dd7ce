"""Routes under ``/api/v1/credentials``."""

from collections.abc import Sequence
from typing import Annotated, Any

from fastapi import FastAPI
from pydantic import Field

from tocsin.api.context import ApiContext
from tocsin.api.http.schemas import Instant, page_schema
from tocsin.api.resources.documents import add_document_routes, document_json
from tocsin.domain.credentials.model import Credential
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import format_instant
from tocsin.services.credentials.schemas import CredentialFields, CredentialIn
from tocsin.services.credentials.service import redact_credential
from tocsin.store.port.documents import Document, DocumentKind

EXAMPLE = {
    "type": "oauth2",
    "origins": ["https://api.example.com"],
    "token_url": "https://login.example.com/oauth/token",
    "client_id": "tocsin",
    "client_secret": "{{ secret.CLIENT_SECRET }}",
}


class CredentialOut(CredentialFields):
    """How to authenticate to a set of origins. Secrets appear by name only."""

    name: str
    version: int
    created_at: Instant
    updated_at: Instant
    expires_at: Annotated[Instant | None, Field(description="Expiry of the client certificate.")]
    error: Annotated[str | None, Field(description="Why the definition is no longer usable.")]


CredentialList = page_schema("CredentialList", CredentialOut, "All credentials, by name.")


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for credentials."""

    async def render_one(document: Document) -> dict[str, Any]:
        item = document_json(document) | {"expires_at": None, "error": None}
        del item["enabled"]
        credential = Credential.from_json(document.data)
        try:
            if expiry := await context.services.credentials.check_usable(
                document.namespace, credential
            ):
                item["expires_at"] = format_instant(expiry)
        except InvalidInput as error:
            item["error"] = str(error)
        return item

    async def render(documents: Sequence[Document]) -> list[dict[str, Any]]:
        return [await render_one(document) for document in documents]

    add_document_routes(
        app,
        context,
        DocumentKind.CREDENTIAL,
        schemas=(CredentialIn, CredentialOut, CredentialList),
        example=EXAMPLE,
        render=render,
        redact=redact_credential,
    )
