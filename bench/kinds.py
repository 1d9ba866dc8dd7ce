"""What each extra of a job costs: bursts in which all jobs have it."""

from bench import burst
from bench.context import Bench
from bench.jobs import Extra
from bench.report import Figure, Figures

UNCACHED = "plain, read from the store"
"""As jobs are that another process has created, or this one long ago."""

KINDS = {
    "plain": (Extra.NONE, None),
    UNCACHED: (Extra.NONE, "plain"),
    "secret": (Extra.SECRET, "plain"),
    "placeholders": (Extra.PLACEHOLDERS, "plain"),
    "own headers": (Extra.HEADERS, "plain"),
    "answer of 4 KiB": (Extra.LONG_ANSWER, "plain"),
    "secret, answer of 4 KiB": (Extra.SECRET | Extra.LONG_ANSWER, "answer of 4 KiB"),
}
"""By name: what the jobs have, and the kind that they are compared with."""


def run(bench: Bench) -> list[Figure]:
    """Measure CPU per fire, store included, kind after kind."""
    jobs = bench.burst_size
    figures = Figures(f"CPU per fire in bursts of {jobs:,}")
    for number in range(bench.runs):
        costs: dict[str | None, float] = {}
        for name, (extra, against) in KINDS.items():
            bench.say(f"kinds {number + 1}/{bench.runs}: {name}")
            with bench.receiver() as receiver, bench.cluster() as cluster:
                came = burst.measure(cluster, receiver, jobs, mix=[extra], restart=name == UNCACHED)
            costs[name] = (came.node_cpu + came.database_cpu) * 1e6
            figures.add(
                name, "µs", costs[name], baseline_name=against or "", baseline=costs.get(against)
            )
    return figures.all()
