"""How late commands start under a runner and under cron, by the clock that they read themselves."""

import os
import shutil
import subprocess
import time
from collections.abc import Sequence
from contextlib import closing
from datetime import datetime
from functools import partial
from pathlib import Path

from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import (
    Tocsin,
    die_together,
    now_ms,
    resident_bytes,
    rfc3339,
    wait_until,
)
from tests.support.standalone.runner_host import Host
from tests.support.standalone.single_file import download

from bench.context import Bench
from bench.report import Figure, Figures, percentile

AT_ONCE = 10

# The mounts are private to this namespace, so cron sees no crontab but the one given.
_ISOLATED_CRON = """
for hidden in /var/spool /etc/cron.d /run; do
    [ ! -d $hidden ] || mount -t tmpfs -o mode=755 tmpfs $hidden
done
[ ! -e /etc/crontab ] || mount --bind /dev/null /etc/crontab
install -D -m 600 "$2" /var/spool/cron/crontabs/root
exec "$1" -f
"""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    rounds = 3 if bench.quick else 20
    figures = Figures("commands, PostgreSQL" if postgres else "commands")
    cron = None if postgres or bench.quick else _cron_lateness(bench)
    for number in range(bench.runs):
        bench.say(f"commands {number + 1}/{bench.runs}")
        with (
            bench.cluster(postgres=postgres) as cluster,
            bench.directory() as directory,
            closing(Host(directory, download=download())) as host,
        ):
            node = cluster.first
            host.define(note='exec date +"$TOCSIN_FIRE_TIME %s.%N" >>"$HOST_FOLDER/starts"')
            key = node.post("/runners", {"name": "bench"})["key"]
            # The second address loads TLS and the certificate authorities, as in production.
            servers = [f"http://127.0.0.1:{node.port}", f"https://127.0.0.1:{REFUSED}"]
            host.start(servers, key).wait_for_log("runner.connected")
            steady = _lateness(node, host, "steady", range(0, 1_000, 200), 1, 3 * rounds)
            _add(figures, "5 a second", steady)
            burst = _lateness(node, host, "burst", [0] * AT_ONCE, 2, rounds)
            _add(figures, f"{AT_ONCE} at once", burst, cron)
            exclusive = _lateness(node, host, "skip", [0] * AT_ONCE, 2, rounds, overlap="skip")
            _add(figures, f"{AT_ONCE} at once, overlap skip", exclusive)
            wait_until(lambda: not host.supervisor_pids(), "the runner is idle")
            figures.add("idle runner, resident", "MB", resident_bytes(host.process.pid) / 1e6)
    return figures.all()


on_postgres = partial(run, postgres=True)


def _lateness(
    node: Tocsin, host: Host, name: str, offsets: Sequence[int], every: int, rounds: int, **job: str
) -> list[float]:
    start = (now_ms() // 1_000 + 3) * 1_000
    end = start + every * rounds * 1_000
    window = {"every": f"{every}s", "starts_at": rfc3339(start), "ends_at": rfc3339(end - 1)}
    node.create(
        [
            {
                "name": f"{name}-{number}",
                "schedule": {**window, "anchor": rfc3339(start + offset)},
                "target": {"command": "note", "runner": ["bench"]},
                **job,
            }
            for number, offset in enumerate(offsets)
        ]
    )
    starts = host.folder / "starts"
    lines = _wait_for_lines(starts, len(offsets) * rounds, end)
    starts.unlink()
    return [
        (float(at) - datetime.fromisoformat(fire_time).timestamp()) * 1_000
        for fire_time, at in map(str.split, lines)
    ]


def _cron_lateness(bench: Bench) -> list[float] | None:
    """Run the same commands under a cron daemon of its own, at the next full minute."""
    program = shutil.which("cron")
    if program is None or os.geteuid() != 0:
        bench.say("cron: not measured; it needs root, and Debian's cron on the PATH")
        return None
    time.sleep(2 if time.time() % 60 > 58 else 0)  # so that it is ready at the minute
    bench.say("cron: until the next full minute")
    with bench.directory() as directory:
        starts, table = directory / "starts", directory / "crontab"
        table.write_text(f"* * * * * exec date +\\%s.\\%N >>{starts}\n" * AT_ONCE)
        line = ["unshare", "--mount", "sh", "-ec", _ISOLATED_CRON, "sh", program, str(table)]
        end = (now_ms() // 60_000 + 1) * 60_000
        with subprocess.Popen([*die_together(), *line]) as daemon:
            try:
                lines = _wait_for_lines(starts, AT_ONCE, end)
            finally:
                daemon.terminate()
    return [float(at) % 60 * 1_000 for at in lines]


def _wait_for_lines(path: Path, count: int, not_before_ms: int) -> list[str]:
    time.sleep(max(0, not_before_ms - now_ms()) / 1_000)
    wait_until(
        lambda: path.exists() and path.read_text().count("\n") >= count, "all have started", poll=1
    )
    lines = path.read_text().splitlines()
    if len(lines) != count:
        raise RuntimeError(f"{len(lines)} commands started instead of {count}")
    return lines


def _add(
    figures: Figures, load: str, lateness: Sequence[float], cron: Sequence[float] | None = None
) -> None:
    if min(lateness) < 0:
        raise RuntimeError(f"a command started {-min(lateness):.1f} ms before its fire time")
    for name, part in (("p50", 0.5), ("p99", 0.99)):
        beside = {"baseline_name": "cron", "baseline": percentile(cron, part)} if cron else {}
        figures.add(f"{load}, lateness {name}", "ms", percentile(lateness, part), **beside)
