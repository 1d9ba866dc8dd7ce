"""Reports count every due period. The specification is docs/monitoring/reliability.md."""

from tests.support.stories.clock import MINUTE

BY_TOCSIN = {
    "misfire",
    "overlap",
    "queue_full",
    "replaced",
    "expired",
    "upstream",
    "parent_skipped",
}


def check_report(history, require):
    runs = [run for job in history.jobs.values() for run in job.runs if run.ended <= history.end]
    figures, at = history.report["current"] or {}, history.end
    results = [run for run in runs if run.state in {"succeeded", "failed"}]
    succeeded = sum(run.state == "succeeded" for run in results)
    missed = sum(run.count for run in runs if _is_missed(run))
    scheduled = [run for run in results if run.scheduled]
    on_time = sum(run.started - run.due < MINUTE + 0.001 for run in scheduled)
    expected = {"succeeded": succeeded, "failed": len(results) - succeeded}
    if not history.outages:  # Tocsin cannot know whether a lost attempt had started.
        expected |= {
            "skipped": missed,
            "on_time": on_time,
            "success_rate": _rate(succeeded, len(results) + missed),
            "on_time_rate": _rate(on_time, len(scheduled) + missed),
        }
    # Reports leave out the incidents of components, such as a backfill.
    listed = history.listings[-1][1]
    incidents = {found["id"] for found in listed if found["subjects"][0]["kind"] == "job"}
    expected["incidents"] = len(incidents)
    for name, value in expected.items():
        met = abs((figures.get(name) or 0) - value) < 1e-4
        require(f"wrong {name} in the report", met, at, figures.get(name), "instead of", value)
    acknowledged = {action.ref for action in history.done("POST /incidents/{ref}/acknowledge")}
    is_reported = figures.get("time_to_acknowledge_ms") is not None
    if acknowledged & incidents:
        require("report forgets an acknowledgement", is_reported, at)
    else:
        require("report invents an acknowledgement", not is_reported, at)


def _rate(part, whole):
    return part / whole if whole else 0


def _is_missed(run):
    if not run.scheduled or run.state not in {"skipped", "cancelled"}:
        return False
    if run.reason in BY_TOCSIN or run.state == "skipped":
        return run.reason in BY_TOCSIN
    failed = any(one["error_kind"] != "cancelled" for one in run.listed["attempts"])
    return failed or (not run.calls and run.ended - run.due > MINUTE + 0.0005)
