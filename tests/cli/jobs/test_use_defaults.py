"""One command gives the present defaults to the jobs that 0.9.0 has stored."""

import json

STORED = {
    "schedule": {"cron": "0 2 1 1 *"},
    "target": {"url": "https://shop.example.com/work", "timeout": "30s"},
    "retry": {"max_attempts": 3, "initial": "1s", "factor": 2, "max": "5m", "jitter": 0.1}
    | {"on": ["connection", "dns", "timeout", "408", "425", "429", "5xx"]},
    "misfire": {"policy": "latest"},
    "overlap": "allow",
}
"""A job that states every value is stored as 0.9.0 stored one that stated none."""


def test_it_changes_more_jobs_than_a_key_may_write_in_a_minute(shell):
    def overlaps():
        lines = shell.run("jobs", "list", "--all", "--json").splitlines()
        return {job["name"]: job["overlap"] for job in map(json.loads, lines)}

    jobs = [STORED | {"name": f"job-{number}"} for number in range(150)]
    jobs += [STORED | {"name": name, "overlap": "skip"} for name in ("stated", "cancelled")]
    jobs.append({"name": "child", "after": ["job-0"]} | STORED | {"schedule": None})
    shell.write(json.dumps({"jobs": jobs}))
    shell.apply()
    shell.run("jobs", "cancel", "cancelled", "--yes")
    before = overlaps()
    assert "152 updated (nothing was changed" in shell.run("jobs", "use-defaults", "--dry-run")
    assert overlaps() == before
    assert "152 updated" in shell.run("jobs", "use-defaults")
    assert overlaps() == dict.fromkeys(before, "queue") | {"stated": "skip", "cancelled": "skip"}
    assert "updated" not in shell.run("jobs", "use-defaults")
