"""Loading of the resource definitions in the files given to ``tocsin apply``."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from difflib import get_close_matches
from typing import Any

from tocsin.cli.apply.results import Definition
from tocsin.cli.common.failure import usage_error
from tocsin.cli.files.definitions import (
    JOBS,
    clean_definition,
    iter_definitions,
    read_documents,
)
from tocsin.cli.files.scripts import inline_script, omit_script
from tocsin.cli.files.text_input import input_name
from tocsin.cli.files.variables import Variables, refuse_variables_in_script
from tocsin.domain.resources.kinds import SECTIONS
from tocsin.services.common.ids import is_name


@dataclass(kw_only=True, slots=True)
class DesiredState:
    """The definitions in the applied files, by resource kind, and the files' ``owner`` name."""

    owner: str | None = None
    definitions: dict[str, list[Definition]] = field(
        default_factory=lambda: {kind: [] for kind in SECTIONS}
    )
    statuses: dict[tuple[str, str], object] = field(default_factory=dict)
    """The ``status`` of each definition that has one, by kind and name."""

    def to_request(self, *, prune: bool, take_over: bool) -> dict[str, Any]:
        """Build the body of a request that plans or applies the files."""
        resources = {
            section: [
                definition | {"status": status}
                if (status := self.statuses.get((section, definition["name"])))
                else definition
                for definition in definitions
            ]
            for section, definitions in self.definitions.items()
            if definitions
        }
        return {"resources": resources, "owner": self.owner, "prune": prune, "take_over": take_over}


def read_desired_state(
    paths: Sequence[str], owner: str | None, variables: Variables, *, with_scripts: bool = True
) -> DesiredState:
    """Read and merge definition files (``-``: standard input).

    ``owner`` overrides the files' ``owner`` field. Invalid input raises ``CommandFailed`` with the
    error's location.
    """
    desired, add_script = DesiredState(owner=owner), inline_script if with_scripts else omit_script
    locations: dict[tuple[str, str], str] = {}
    for path in paths:
        where = input_name(path)
        documents = read_documents(path, variables)
        for document in documents:
            if isinstance(document, dict) and "schedule" not in document:
                _merge_owner(desired, document.get("owner"), where, override=owner)
                _reject_unknown_sections(document, where)
        sections = any(
            isinstance(document, dict) and document.keys() & set(SECTIONS) for document in documents
        )
        before = len(locations)
        for kind, item in iter_definitions(documents, where, JOBS, SECTIONS):
            singular = kind.removesuffix("s")
            location = f"{singular} {len(desired.definitions[kind]) + 1} of {where}"
            definition = add_script(clean_definition(item, kind, location), path, location)
            if with_scripts:
                refuse_variables_in_script(definition, variables, location)
            first = locations.setdefault((kind, definition["name"]), location)
            if first is not location:
                raise usage_error(
                    f"two {kind} are named {definition['name']}: {first}, and {location}"
                )
            if "status" in item:
                desired.statuses[kind, definition["name"]] = item["status"]
            desired.definitions[kind].append(definition)
        if len(locations) == before and not sections:
            raise usage_error(f"there is nothing to apply in {where}")
    if desired.owner is not None and not is_name(desired.owner):
        raise usage_error(
            f"{desired.owner!r} cannot name a file set: start with a-z or 0-9, then use up to 99 "
            "of a-z, 0-9, '.', '_', '-'"
        )
    return desired


def _reject_unknown_sections(document: dict[str, Any], where: str) -> None:
    """Raise a usage error for an unknown section of definitions, such as a misspelled ``jobs``.

    If the section were ignored, ``--prune`` would delete the resources listed in it.
    """
    for name, items in document.items():
        has_definitions = isinstance(items, list) and any(isinstance(item, dict) for item in items)
        if has_definitions and name not in SECTIONS and not str(name).startswith("x-"):
            similar = get_close_matches(str(name).lower(), SECTIONS, 1)
            advice = (
                f"did you mean `{similar[0]}`?"
                if similar
                else "names of your own begin with x-, and 'tocsin import' reads other schedulers"
            )
            raise usage_error(f"`{name}` of {where} is not one of {', '.join(SECTIONS)}; {advice}")


def _merge_owner(desired: DesiredState, named: object, where: str, *, override: str | None) -> None:
    if named is None or override is not None:
        return
    if not isinstance(named, str):
        raise usage_error(f"`owner` of {where} is not a name")
    if desired.owner not in {None, named}:
        raise usage_error(
            f"the files name two file sets, {desired.owner} and {named}; apply each alone"
        )
    desired.owner = named
