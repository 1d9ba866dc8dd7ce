"""Routes under ``/api/v1/owners``."""

from collections.abc import Mapping
from typing import Annotated, Any

from fastapi import FastAPI
from pydantic import Field

from tocsin.api.context import ApiContext
from tocsin.api.http.schemas import page_schema
from tocsin.api.resources.documents import DocumentOut, add_document_routes
from tocsin.services.resources.owner_records import OwnerIn
from tocsin.store.port.documents import DocumentKind

OWNER: Mapping[str, Any] = {
    "owns": {"jobs": {"nightly-report": "019b5144-0000-7abc-8def-0123456789ab"}}
}


class OwnerOut(DocumentOut):
    """A record of which resources a named set of `tocsin apply` files manages."""

    owns: Annotated[
        dict[str, dict[str, str]],
        Field(description="By kind: each name with its id, or else its `created_at`."),
    ]


OwnerList = page_schema("OwnerList", OwnerOut, "All file sets of `tocsin apply`, sorted by name.")


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for owners."""
    add_document_routes(
        app,
        context,
        DocumentKind.OWNER,
        schemas=(OwnerIn, OwnerOut, OwnerList),
        example=OWNER,
    )
