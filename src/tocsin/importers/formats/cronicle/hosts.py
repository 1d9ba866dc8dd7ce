"""Convert the server or the group of servers that an event targets to a runner's label."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from tocsin.domain.jobs.parameter_patterns import matches, pattern_problem
from tocsin.importers.fields import get_text
from tocsin.importers.formats.cronicle.event import Differences, Event, get_title
from tocsin.importers.formats.cronicle.export import Export
from tocsin.importers.formats.cronicle.policies import format_seconds
from tocsin.importers.names import make_name, slugify

_MAX_LISTED_HOSTS = 5
_MAX_PATTERN_LENGTH = 1_000


class RunnerSelector:
    """Selects the runners for the events of one export. Different targets get different labels."""

    def __init__(self, export: Export, chosen: Sequence[str]) -> None:
        """The ``chosen`` labels, if there are any, replace those of all targets."""
        self._export = export
        self._chosen = list(chosen)
        self._labels = _label_targets(export)
        self._members: dict[str, list[str]] = {}

    def select(self, event: Event, differences: Differences) -> dict[str, Any]:
        """Return the fields of a command target that select the runners of an event."""
        target = get_text(event.fields, "target")
        label = self._labels.get(target) or make_name("", target)
        is_multiplexed = self.is_multiplexed(event)
        if not self._chosen:
            self._explain_label(event, target, label, differences)
        if is_multiplexed and (stagger := format_seconds(event.fields, "stagger")):
            differences.pause_reasons.append(
                f"Cronicle starts it on its servers {stagger} apart, and a job on all at once"
            )
        return {"runner": self._chosen or [label], "all_runners": is_multiplexed}

    def is_multiplexed(self, event: Event) -> bool:
        """Whether an event runs on all servers of a group."""
        target = get_text(event.fields, "target")
        return bool(event.fields.get("multiplex")) and target not in self._export.servers

    def _explain_label(
        self, event: Event, target: str, label: str, differences: Differences
    ) -> None:
        if target in self._export.servers:
            differences.notes.append(f"it needs a runner named {label} that allows scripts")
            return
        if target not in self._export.groups:
            differences.pause_reasons.append(f"its target {target} is not in the export")
            return
        differences.notes.append(
            f"give the label {label} to the runners on {self._describe_members(target)}; they must "
            "allow scripts"
        )
        algorithm = "" if self.is_multiplexed(event) else get_text(event.fields, "algo")
        if algorithm.startswith("prefer_") and len(self._find_members(target)) != 1:
            differences.pause_reasons.append(
                f"{algorithm} keeps it on one server of its group; set runner to that server"
            )

    def _describe_members(self, group: str) -> str:
        hosts = self._find_members(group)
        if not 0 < len(hosts) <= _MAX_LISTED_HOSTS:
            return f"the servers of the group {get_title(self._export.groups[group])}"
        return ", ".join(hosts)

    def _find_members(self, group: str) -> list[str]:
        """Return a group's servers, or none if its regular expression is not understood."""
        if group not in self._members:
            # The file may be pasted into a server, so Python's backtracking engine is not used.
            pattern = f".*(?:{self._export.groups[group].get('regexp')}).*"
            is_valid = len(pattern) <= _MAX_PATTERN_LENGTH and pattern_problem(pattern) is None
            self._members[group] = [
                host for host in self._export.servers if is_valid and matches(pattern, host)
            ]
        return self._members[group]


def _label_targets(export: Export) -> dict[str, str]:
    # A runner is named after its host's name up to the first dot, unless its setup chose another.
    short = {host: slugify(host.partition(".")[0]) for host in export.servers}
    titles = {key: slugify(get_title(group)) for key, group in export.groups.items()}
    host_counts, counts = Counter(short.values()), Counter([*short.values(), *titles.values()])
    labels = {
        key: title if title and counts[title] == 1 else f"{title}-{key}"
        for key, title in titles.items()
    }
    for host, name in short.items():
        labels[host] = name if host_counts[name] == 1 and not name.isdecimal() else host
    return {target: make_name("", label, keep_distinct=True) for target, label in labels.items()}
