"""Ownership records, which let ``apply --prune`` delete resources removed from a file."""

from typing import TYPE_CHECKING, Annotated, Any, Literal, NotRequired, override

import orjson
from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.jobs.model import Job
from tocsin.domain.resources.kinds import SECTIONS
from tocsin.domain.targets.function import FunctionTarget
from tocsin.services.common.documents import READ_ONLY, DocumentContent, DocumentService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.store.port.documents import Document, DocumentKind, EncodedJson

if TYPE_CHECKING:
    Section = str
else:
    Section = Literal[SECTIONS]


_Name = Annotated[str, Field(max_length=100)]
_Id = Annotated[str, Field(max_length=100, description="Its id, or else `created_at`.")]


@with_config(STRICT)
class OwnerIn(TypedDict):
    """The resources that an owner's files define, by name and id."""

    owns: dict[Section, dict[_Name, _Id]]
    former: Annotated[
        NotRequired[dict[Section, dict[_Name, _Id]]],
        Field(description="The names that the files had for them before a rename."),
    ]
    paused: Annotated[
        NotRequired[dict[_Name, _Name]],
        Field(description="By id, the pause that each line `status: paused` stands for."),
    ]


class OwnerService(DocumentService):
    """Stores which resources belong to each owner (a set of applied files, or a program)."""

    kind = DocumentKind.OWNER

    async def find_program(self, job: Job) -> str | None:
        """Return the program that declares a function's job, and stores it again at each start."""
        if not isinstance(target := job.spec.target, FunctionTarget):
            return None
        program = target.function.partition("/")[0]
        record = await self.find(f"program.{program}")
        match record.data["owns"] if record else None:
            case {"jobs": dict(jobs)} if job.id in jobs.values():
                return program
        return None

    async def list_file_pauses(self) -> set[tuple[str, str]]:
        """Return the id and the pause for each line ``status: paused`` of any file set."""
        lines = (record.data.get("paused") for record in await self.list())
        return {(id_, str(by[id_])) for by in lines if isinstance(by, dict) for id_ in by}

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(OwnerIn, data, READ_ONLY)
        return DocumentContent(data=EncodedJson(orjson.dumps(fields).decode()))

    @override
    def audit_fields(self, document: Document) -> dict[str, Any]:
        """Return counts of the owned resources for the audit log; a list could be very long."""
        owns = document.data["owns"]
        assert isinstance(owns, dict)  # noqa: S101  # validated when stored
        return {kind: len(names) for kind, names in owns.items() if isinstance(names, dict)}
