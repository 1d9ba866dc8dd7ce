"""The short way for routine pings decides as the long way does."""

from dataclasses import replace
from random import Random
from typing import Any

from tests.support.build import NOW
from tests.support.monitors import monitor, report

from tocsin.domain.alerts.incident import Trouble
from tocsin.domain.instant import HOUR, MINUTE
from tocsin.domain.monitors import hear
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.watch import Run, Said, Watch
from tocsin.domain.schedule import At, Cron, Every, Schedule

TIMES = [NOW + by for by in (-HOUR, -MINUTE, 1 - MINUTE, -1, 0, 1, MINUTE, 5 * HOUR)]
OF_WATCH: dict[str, list[Any]] = {
    **{
        name: [None, *TIMES] for name in Watch.__struct_fields__ if name.endswith(("_at", "_until"))
    },
    **{name: [1] for name in ("failures", "misses", "duration")},
    "health": list(Health),
    "since": TIMES,
    "trouble": [Trouble.FAILED],
    "by_its_clock": [True],
    "told": [True],
    "error": ["x"],
    "details": ["{}"],
    "runs": [(Run(id=name, started_at=NOW - 5, heard_at=NOW - 5),) for name in ("", "a")],
    "ended": [("a",)],
}
OF_REPORT: dict[str, list[Any]] = {
    "said": list(Said),
    "told_at": TIMES,
    "run": ["a"],
    "duration": [0, HOUR],
    "details": ["[]"],
    "exit_status": [0],
    "error": ["y"],
}


def test_both_ways_agree() -> None:
    assert set(OF_WATCH) == set(Watch.__struct_fields__)
    chance, short = Random(13), 0
    kinds = [Cron(expression="* * * * *"), Every(interval=HOUR, anchor=0), At(instant=NOW + MINUTE)]
    monitors = [monitor(), *(monitor(None, Schedule(kind=kind)) for kind in kinds)]
    well = Watch(health=Health.UP, since=NOW - 2 * HOUR, due_at=NOW, heard_at=NOW - HOUR)

    def some(of: dict[str, list[Any]]) -> dict[str, Any]:
        return {name: chance.choice(values) for name, values in of.items() if chance.random() < 0.1}

    for _ in range(5_000):
        said = replace(report(Said.SUCCEEDED, NOW), **some(OF_REPORT))
        given = chance.choice(monitors), replace(well, **some(OF_WATCH)), said
        if (step := hear._routine(*given)) is not None:
            short += 1
            assert step == hear._any(*given)
    assert short > 1_000
