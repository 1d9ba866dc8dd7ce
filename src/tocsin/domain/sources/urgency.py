"""How much trouble a source is in, so that a list of many hosts can begin with the worst."""

from collections.abc import Mapping

from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health
from tocsin.domain.sources.environments import describe_conflict
from tocsin.domain.sources.model import Source, SourceStatus


def rate_urgency(source: Source, healths: Mapping[Health, int], now: Millis) -> int:
    """Rate a source and its monitors from 0, for a retired one, to 5, for one that is offline."""
    status = source.status(now)
    if status is SourceStatus.RETIRED:
        return 0
    has_warnings = source.inventory is not None and bool(source.inventory.warnings)
    has_error = bool(source.current_error(now) or describe_conflict(source, now))
    troubles = {
        5: status is SourceStatus.OFFLINE,
        4: bool(healths.get(Health.DOWN)),
        3: status is SourceStatus.SILENT or has_error or has_warnings,
        2: bool(healths.get(Health.UNKNOWN)),
    }
    return max((rating for rating, applies in troubles.items() if applies), default=1)
