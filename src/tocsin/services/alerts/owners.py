"""Ownership records, which let ``apply --prune`` delete resources removed from a file."""

from typing_extensions import override

from tocsin.domain.job import Json
from tocsin.services.alerts.documents import DocumentContent, DocumentService
from tocsin.services.alerts.schemas import READ_ONLY, OwnerIn
from tocsin.services.common.validation import validate_input
from tocsin.store.port.documents import Document, DocumentKind


class OwnerService(DocumentService):
    """Stores which resources belong to each owner (a set of applied files, or a program)."""

    kind = DocumentKind.OWNER

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(OwnerIn, data, READ_ONLY)
        return DocumentContent(
            data={"owns": {kind: dict(names) for kind, names in fields["owns"].items()}}
        )

    @override
    def audit_fields(self, document: Document) -> Json:
        """Return counts of the owned resources for the audit log; a list could be very long."""
        owns = document.data["owns"]
        assert isinstance(owns, dict)  # noqa: S101  # validated when stored
        return {kind: len(names) for kind, names in owns.items() if isinstance(names, dict)}
