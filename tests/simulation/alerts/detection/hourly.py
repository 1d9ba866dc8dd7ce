"""Monitors that report once an hour."""

from tests.support.stories.clock import HOUR, MINUTE

HOURLY = "0 * * * *"


async def report_hourly(site, names, results, **fields):
    """Report a result in each of the next hours, and wait past its deadline."""
    for result in results:
        hour = (site.time // HOUR + 1) * HOUR
        await site.jump(hour, stay=0)
        for name in names:
            await site.work(name, result, seconds=0, **fields)
        await site.jump(hour + 7 * MINUTE)


def headlines(site):
    return [subject.partition(", after")[0] for subject in site.subjects()]
