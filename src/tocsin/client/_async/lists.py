"""Requests that pause, resume, update or delete a list of jobs or monitors."""

from collections.abc import Iterable, Mapping
from typing import Any

from ..errors import JobsRefused, Refused, refusal
from ..models import SavedJobs
from .saving import BATCH
from .transport import AsyncTransport


async def send_list(
    transport: AsyncTransport,
    collection: str,
    action: str,
    refs: Iterable[str],
    fields: Mapping[str, Any],
    *,
    dry_run: bool = False,
) -> dict[str, dict[str, Any]]:
    """Send names or ids in batches, show the warnings, and return the result for each."""
    if isinstance(refs, str):
        raise TypeError(f"give a list of names or ids, such as [{refs!r}]")
    listed, entries = list(dict.fromkeys(refs)), {}
    for start in range(0, len(listed), BATCH):
        response = await transport.call(
            "POST",
            f"/{collection}:{action}",
            params={"dry_run": dry_run or None},
            body={**fields, collection: listed[start : start + BATCH]},
        )
        for entry in response["items"]:
            entries[entry["ref"]] = entry
            if entry.get("warnings") and not dry_run:
                name = entry[collection.removesuffix("s")]["name"]
                request = transport.name_request("POST", f"/{collection}/{name}:{action}")
                transport.show_warning(f"{request}: {'; '.join(entry['warnings'])}", once=False)
    return entries


async def change_list(
    transport: AsyncTransport,
    collection: str,
    action: str,
    refs: Iterable[str],
    fields: Mapping[str, Any],
) -> SavedJobs:
    """Change all that the server accepts, and then raise ``JobsRefused`` if it has refused any."""
    saved, warnings = SavedJobs(), []
    refused: dict[str, Refused] = {}
    for ref, entry in (await send_list(transport, collection, action, refs, fields)).items():
        if "problem" in entry:
            refused[ref] = refusal(entry["status"], entry["problem"])
        else:
            saved[ref] = "changed" if entry["changed"] else "unchanged"
            warnings += [f"{ref}: {warning}" for warning in entry["warnings"]]
    saved.warnings = tuple(warnings)
    if refused:
        raise JobsRefused(refused, saved, collection)
    return saved
