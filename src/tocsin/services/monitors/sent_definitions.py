"""Definitions that monitored programs send. A mistake in one must not cost the program's runs."""

import re
from typing import Any

from tocsin.domain.errors import FieldProblem, Forbidden, InvalidInput
from tocsin.domain.monitors.model import MonitorOrigin
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port.monitors import MonitorWithState


async def create_without_refused(
    monitors: MonitorService, definition: dict[str, Any], scheduler_id: str | None = None
) -> tuple[MonitorWithState, InvalidInput | None]:
    """Create a monitor from a definition's valid fields; also return why others were refused.

    Raises ``InvalidInput`` only for the name.
    """
    problems: list[FieldProblem] = []
    while True:
        try:
            created = await monitors.create(
                definition, origin=MonitorOrigin.REPORT, scheduler_id=scheduler_id
            )
        except InvalidInput as error:
            named = {re.split(r"[.\[]", problem.field)[0] for problem in error.problems}
            optional = definition.keys() - {"name"}
            # If the error names no optional field, drop all of them except the tags. Without its
            # tags, a key that is limited to tags could no longer report to the monitor.
            refused = named & optional or (set() if error.is_name_taken else optional - {"tags"})
            if "name" in named or not refused:
                raise
            problems += error.problems
            definition = {name: value for name, value in definition.items() if name not in refused}
        else:
            return created, InvalidInput(problems) if problems else None


async def sync_unless_refused(
    monitors: MonitorService, found: MonitorWithState, definition: dict[str, Any]
) -> tuple[MonitorWithState, InvalidInput | None]:
    """Update a monitor, or return it unchanged with the reason. Raises ``Conflict``."""
    try:
        return await monitors.sync_definition(found.monitor.id, definition), None
    except InvalidInput as error:
        return found, error
    except Forbidden as error:
        return found, InvalidInput.of("tags", str(error), error.code)
