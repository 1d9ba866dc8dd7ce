"""What a user does with periods. A day is one of January 2027."""

from tests.api.harness import JOBS


async def post(site, path, **body):
    response = await site.api.client.post(f"{JOBS}/{path}", json=body or None)
    assert response.is_success, response.text
    return response.json()


async def mark(site, subject, status, period, **options):
    """Mark a day, or the period with an id; return the response."""
    period = f"2027-01-{period}" if isinstance(period, int) else period
    body = {"status": status, "periods": [period], **options}
    return await site.api.client.post(f"/api/v1/{subject}/marks", json=body)


async def backfill(site, job, first, last=None, **options):
    days = {"from": f"2027-01-{first}", "to": f"2027-01-{last or first}"}
    return await post(site, f"{job}/backfills", **days, **options)


async def advance(site, time=None):
    """Check the backfills once, and return the jobs that start."""
    store, clock = site.api.store, site.api.clock
    started = await site.go(time or clock.now + 10_000)
    for backfill_id in await store.list_due_backfills(clock.now):
        await store.advance_backfill(backfill_id, now=clock.now)
    return started + await site.go()


async def progress(site, job):
    return (await site.api.get(f"{JOBS}/{job}/backfills"))["items"][0]


async def grid(site, job, field="reason"):
    rows = (await site.api.get(f"{JOBS}/{job}/periods:grid"))["rows"]
    return {row["name"]: [cell and cell[field] for cell in row["cells"]] for row in rows}
