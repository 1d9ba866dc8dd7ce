"""The nightly jobs of the stories about undone work."""

NIGHTLY = "0 2 * * *"
DATED = {"query": "?day={{ fire_date }}"}
SINCE = {"query": "?since={{ since }}"}
ONCE = {"delivery": "at_most_once"}


def nights(*days):
    return [f"01-{day}T02:00" for day in days]


async def fail(site, job, *days):
    site.broken.add(job)
    await site.visit(*nights(*days))
    site.broken.clear()
