"""An independent recount of the raw history. It shares no code with the product."""

import json
from collections import Counter, defaultdict
from datetime import UTC, datetime
from statistics import mean
from typing import Any

from sqlalchemy import Connection

_KEYS = {
    "executions": ("id",),
    "jobs": ("id",),
    "monitors": ("id",),
    "transitions": ("monitor_id", "id"),
    "incidents": ("id",),
    "incident_subjects": ("incident_id", "subject_id"),
    "outages": ("started_at",),
}
_DAY = 86_400_000
COUNTED = ("succeeded", "failed", "on_time", "late", "skipped", "up_ms", "down_ms")


def date_of(instant: int) -> str:
    return datetime.fromtimestamp(instant / 1_000, UTC).strftime("%Y-%m-%d")


class Recount:
    """Remembers every raw row that it has seen, so that retention does not affect it."""

    def __init__(self) -> None:
        self.rows: dict[str, dict[Any, dict[str, Any]]] = defaultdict(dict)
        self.deleted_at: dict[str, int] = {}
        self._first_failures: dict[str, int] = {}
        """By incident. A failure at the instant of a recovery reopens it, with a new `since`."""

    def copy(self, conn: Connection) -> None:
        for table, key in _KEYS.items():
            for found in conn.exec_driver_sql(f"SELECT * FROM {table}").mappings():
                row = {k: str(v) if k.endswith("id") else v for k, v in found.items()}
                self.rows[table][tuple(row[name] for name in key)] = row
        for (key, _), row in self.rows["incident_subjects"].items():
            since = json.loads(row["data"])["since"]
            self._first_failures[key] = min(since, self._first_failures.get(key, since))

    def subjects(self) -> dict[str, dict[str, Any]]:
        """Namespace, tags and row name of each job and monitor."""
        found = {}
        for row in (*self.rows["jobs"].values(), *self.rows["monitors"].values()):
            tags, name = sorted(json.loads(row["spec"])["tags"]), row["name"]
            if row.get("kind") == "at":
                name = f"One-off jobs ({', '.join(tags)})" if tags else "One-off jobs"
            found[row["id"]] = {
                "namespace": row["namespace"],
                "tags": tags,
                "name": name,
                "monitor": "ping_id" in row,
            }
        return found

    def figures(self, ids: set[str], first: str, last: str, now: int) -> dict[str, Any] | None:
        """What a report must say about these jobs and monitors between two dates."""
        sums: Counter[str] = Counter()
        durations = []
        for row in self.rows["executions"].values():
            if row["job_id"] not in ids or not first <= date_of(row["fire_time"]) <= last:
                continue
            attempts = json.loads(row["attempts"] or "[]")
            by_tocsin = row["reason"] in {"misfire", "overlap", "queue_full", "replaced"}
            in_trouble = attempts or (row["finished_at"] or 0) - row["due"] > 60_000
            if by_tocsin or (row["state"] == "cancelled" and in_trouble):
                sums["skipped"] += row["skipped_count"] or 1
            elif row["state"] in {"succeeded", "failed"}:
                sums[row["state"]] += 1
                started = datetime.fromisoformat(attempts[0]["started_at"]).timestamp() * 1_000
                if row["trigger"] == "schedule":
                    sums["late" if round(started) - row["due"] > 60_000 else "on_time"] += 1
                if row["state"] == "succeeded":
                    durations.append(attempts[-1]["duration_ms"])
        for (monitor_id,) in self.rows["monitors"]:
            if monitor_id in ids:
                sums.update(self._uptime(monitor_id, first, last, now))
        involved = {key for key, subject in self.rows["incident_subjects"] if subject in ids}
        incidents = [json.loads(self.rows["incidents"][key,]["data"]) for key in involved]
        incidents = [one for one in incidents if first <= date_of(one["opened_at"]) <= last]
        if not incidents and not +sums:
            return None
        acknowledged = [
            one["first_acknowledged_at"] - one["opened_at"]
            for one in incidents
            if "first_acknowledged_at" in one
        ]
        members = [
            (key, json.loads(row["data"]))
            for (key, _), row in self.rows["incident_subjects"].items()
        ]
        recovered = [
            max(member["recovered_at"] for key, member in members if key == one["id"])
            - min(
                one["opened_at"],
                *(member["since"] for key, member in members if key == one["id"]),
                self._first_failures[one["id"]] if one.get("relapse_offset") else now,
            )
            for one in incidents
            if one.get("closing") == "recovered"
        ]

        def rate(good: str, *bad: str) -> float | None:
            total = sum(sums[name] for name in (good, *bad))
            return sums[good] / total if total else None

        return {
            **{name: sums[name] for name in COUNTED},
            "success_rate": rate("succeeded", "failed", "skipped"),
            "on_time_rate": rate("on_time", "late", "skipped"),
            "uptime": rate("up_ms", "down_ms"),
            "incidents": len(incidents),
            "time_to_acknowledge_ms": round(mean(acknowledged)) if acknowledged else None,
            "time_to_recover_ms": round(mean(recovered)) if recovered else None,
            "mean_duration_ms": round(mean(durations)) if durations else None,
        }

    def _uptime(self, monitor_id: str, first: str, last: str, now: int) -> Counter[str]:
        begin, end = (
            round(datetime.fromisoformat(f"{day}T00:00Z").timestamp() * 1_000)
            for day in (first, last)
        )
        end = min(end + _DAY, self.deleted_at.get(monitor_id, now))
        rows = sorted(self.rows["transitions"].items())
        changes = [json.loads(row["data"]) for (of, _), row in rows if of == monitor_id]
        sums: Counter[str] = Counter()
        for change, following in zip(changes, [*changes[1:], {"at": end}], strict=False):
            start, stop = max(begin, change["at"]), min(end, following["at"])
            name = {"up": "up_ms", "late": "up_ms", "down": "down_ms"}.get(change["health"])
            if name and start < stop:
                sums[name] += stop - start
                for outage in self.rows["outages"].values():
                    sums[name] -= max(
                        0, min(stop, outage["ended_at"]) - max(start, outage["started_at"])
                    )
        return sums
