"""Send the schedules of a runner's file, and read the resulting jobs and errors."""

from tests.api.harness import JOBS
from tests.api.runners.commands import RUNNERS

NIGHTLY = {"schedule": {"cron": "0 2 * * *"}}
BACKUP = f"{JOBS}/db-1.backup"

CRONTAB_HOST = {
    "user": "root",
    "timezone": "Europe/Berlin",
    "pam": "",
    "cronie": False,
    "environment": {"LANG": "C.UTF-8"},
    "expired_users": [],
    "variables": {},
    "notify_output": [],
    "taken": [],
}


async def allowed(lab, name="db-1", namespace="default"):
    runner = await lab.runner(name, namespace=namespace)
    await allow(lab, True, name, namespace)
    return runner


async def allow(lab, value, name="db-1", namespace="default", status=200):
    body, where = {"allow_schedules": value}, {"namespace": namespace}
    return await lab.api.ask("PATCH", f"{RUNNERS}/{name}", json=body, params=where, status=status)


async def send(runner, complete=True, **schedules):
    body = {**runner.host, "commands": list(schedules), "capacity": 0, "wait": 0}
    body |= {"schedules": schedules, "retire_others": complete}
    return await runner.post("poll", json=body)


async def errors(runner, **schedules):
    found = (await send(runner, **schedules))["schedule_errors"]
    return [f"{one['command']} {one['field']}: {one['message']}" for one in found]


async def names(lab, **params):
    return [job["name"] for job in (await lab.api.get(JOBS, limit=500, **params))["items"]]
