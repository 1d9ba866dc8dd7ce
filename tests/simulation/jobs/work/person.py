"""The requests of the jobs' owner. Each goes to the API, and into the job's record."""

from tests.simulation.jobs.work.record import Look, Pause, Repair, show
from tests.support.stories.clock import from_rfc3339


async def trigger(world, job):
    world.records[job.name].triggers.append(world.time)
    run = await world.api("POST", f"/jobs/{job.name}/trigger", {})
    world.log(f"{job.name}: TRIGGER returns the run for", show(from_rfc3339(run["fire_time"])))


async def pause(world, job, *, seconds=None, times=None):
    body = {"until": seconds and f"{seconds}s", "times": times}
    body = {name: value for name, value in body.items() if value}
    world.log(f"{job.name}: PAUSE", body)
    paused = await world.api("POST", f"/jobs/{job.name}/pause", body)
    found = Pause(start=world.time, skips_times=times == "skipped", holds=times == "run")
    if seconds:
        found.end = from_rfc3339(paused["paused_until"])
    world.records[job.name].pauses.append(found)


async def resume(world, job):
    if found := world.records[job.name].pause_at(world.time):
        world.log(f"{job.name}: RESUME")
        await world.api("POST", f"/jobs/{job.name}/resume", {})
        found.end = world.time


async def mark(world, job, status, period):
    """Mark a period, unless Tocsin refuses that because its call is in progress."""
    body = {"status": status, "periods": [period]}
    code, marked = await world.deployment.request("POST", f"/api/v1/jobs/{job.name}/marks", body)
    assert code in {200, 409}, marked
    if code == 200:
        time = from_rfc3339(marked["periods"][0]["fire_time"])
        world.log(f"{job.name}: MARK {show(time)} as {status}")
        world.records[job.name].marks.setdefault(time, world.time)


async def repair(world, job):
    """Do what ``tocsin jobs repair JOB`` does, unless the last repair is still in progress."""
    await world.update_repairing()
    record = world.records[job.name]
    if world.repairing & {one.job.name for one in (record, record.parent, *record.children) if one}:
        return
    entries, at = await world.read_list(), world.time
    started = await world.api("POST", f"/jobs/{job.name}/repairs", {"from": None, "to": None})
    world.log(
        f"{job.name}: REPAIR takes {started['total']}, and leaves {started['remaining_total']}"
    )
    for member in (record, *record.children):
        name = member.job.name
        left = (one["period"] for one in started["remaining"] if one["job_name"] == name)
        named = frozenset(from_rfc3339(period["fire_time"]) for period in left)
        member.repairs.append(Repair(shown=Look(at=at, entries=entries[name]), named_checks=named))
    world.repairing.update(step["job_name"] for step in started["steps"])


async def repair_all(world):
    """Do what ``tocsin jobs repair --name '*'`` does, unless a repair is still in progress."""
    await world.update_repairing()
    if world.repairing:
        return
    entries = await world.read_list()
    batch = await world.api("POST", "/undone/repairs", {"name": "*"})
    taken, body = batch["items"], {"name": "*", "as_of": batch["as_of"]}
    while cursor := batch["next_cursor"]:
        batch = await world.api("POST", f"/undone/repairs?cursor={cursor}", body)
        taken += batch["items"]
    world.log("BULK REPAIR takes", {item["job_name"]: item["periods"] for item in taken})
    for name, record in world.records.items():
        record.repairs.append(
            Repair(shown=Look(at=world.time, entries=entries[name]), is_bulk=True)
        )
    world.repairing.update(world.records)
