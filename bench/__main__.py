"""``python -m bench``: run the workloads and print a table."""

import argparse
import json
import os
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

from bench import (
    burst,
    check_ins,
    cli,
    cluster,
    commands,
    dependencies,
    disk,
    fairness,
    features,
    growth,
    heavy,
    hooks,
    idle,
    kinds,
    kubernetes,
    lateness,
    lists,
    many_jobs,
    overload,
    overview,
    period_report,
    periods,
    profiles,
    scaling,
    sharing,
    soak,
    sources,
    sustained,
    versions,
    watch,
)
from bench.context import Bench
from bench.report import Figure, machine, table

WORKLOADS: dict[str, tuple[Callable[[Bench], list[Figure]], str]] = {
    "burst": (burst.run, "10,000 one-shot jobs due at one instant"),
    "kinds": (kinds.run, "the burst with secrets, placeholders, headers or long answers alone"),
    "features": (features.run, "1,500 runs a second with overlap, pools, parents or failures"),
    "pg-features": (partial(features.run, postgres=True), "the same on PostgreSQL"),
    "lateness": (lateness.run, "1,000 jobs every second for 20 s, a millisecond apart"),
    "cli": (cli.run, "`tocsin jobs list` and a one-job `apply`, also beside --baseline"),
    "pg-lateness": (lateness.on_postgres, "1,000 jobs every second on two nodes on PostgreSQL"),
    "cluster-burst": (cluster.bursts, "the burst on three replicated nodes"),
    "cluster-lateness": (cluster.steady, "500 jobs every second on them"),
    "cluster-create": (cluster.creations, "single POSTs to their leader, and through a follower"),
    "cluster-failover": (cluster.failovers, "their leader is stopped ten times, and killed ten"),
    "commands": (commands.run, "start lateness of commands beside cron; an idle runner's memory"),
    "pg-commands": (commands.on_postgres, "the same on PostgreSQL"),
    "dependencies": (dependencies.run, "from a parent's result to its child; 10,000 that wait"),
    "pg-dependencies": (partial(dependencies.run, postgres=True), "the same on PostgreSQL"),
    "fairness": (fairness.run, "lone jobs beside a burst of 100,000 to 200 hosts"),
    "overload": (overload.run, "another namespace beside 1.5 times --rate; chains at 3 times"),
    "pg-overload": (overload.on_postgres, "the same on PostgreSQL"),
    "heavy": (heavy.run, "a quiet namespace beside another's most expensive requests, in 1 GiB"),
    "pg-heavy": (partial(heavy.run, postgres=True), "the same on PostgreSQL"),
    "soak": (soak.run, "an hour of mixed jobs at half their sustainable rate, with retention"),
    "pg-soak": (partial(soak.run, postgres=True), "the same on PostgreSQL"),
    "pg-sharing": (sharing.run, "one, four and ten nodes: their shares of the calls, and CPU"),
    "pg-scaling": (scaling.run, "one, two and four nodes with a quarter of a core each: calls/s"),
    "age": (growth.age, "400 days of history against one: idle, the UI's requests, fires"),
    "pg-age": (partial(growth.age, postgres=True), "the same on PostgreSQL"),
    "active-jobs": (growth.active_jobs, "CPU per fire of 1,000,000 recurring jobs against 1,000"),
    "pg-active-jobs": (partial(growth.active_jobs, postgres=True), "the same on PostgreSQL"),
    "idle": (idle.run, "50 jobs and 50 monitors, none due: CPU and writes, also beside --baseline"),
    "pg-idle": (partial(idle.run, postgres=True), "the same on PostgreSQL: CPU and transactions"),
    "footprint": (idle.footprint, "memory of an idle node with 1,000 jobs"),
    "pg-footprint": (partial(idle.footprint, postgres=True), "the same on PostgreSQL"),
    "disk": (disk.run, "growth of the database with each run"),
    "pg-disk": (partial(disk.run, postgres=True), "the same on PostgreSQL"),
    "pings": (watch.pings, "pings of 10,000 monitors"),
    "check-ins": (check_ins.check_ins, "the CPU time of a check-in, beside that of a ping"),
    "pg-pings": (watch.pings_on_postgres, "the same on PostgreSQL, with two processes"),
    "silence": (watch.silence, "from the end of a grace to the message, among 100,000 monitors"),
    "hooks": (hooks.run, "what watch() adds to a task of Celery or APScheduler"),
    "idle-monitors": (watch.idle, "100,000 monitors that wait"),
    "sources": (sources.run, "an inventory of 5,000 entries: new, unchanged and rescheduled"),
    "pg-sources": (partial(sources.run, postgres=True), "the same on PostgreSQL"),
    "kubernetes": (kubernetes.run, "the watcher of 5,000 CronJobs with their Jobs"),
    "periods": (periods.run, "the grid of 20 jobs by 60 periods, after a day and after 400"),
    "pg-periods": (partial(periods.run, postgres=True), "the same on PostgreSQL"),
    "lists": (lists.run, "the first page of 10,000 jobs, unhealthy first, and their counts"),
    "pg-lists": (partial(lists.run, postgres=True), "the same on PostgreSQL"),
    "overview": (overview.run, "its requests, with 10,000 jobs and 1,000 items of attention"),
    "pg-overview": (partial(overview.run, postgres=True), "the same on PostgreSQL"),
    "report": (period_report.run, "the period report for 10,000 jobs and 460,000 runs"),
    "pg-report": (partial(period_report.run, postgres=True), "the same on PostgreSQL"),
    "undone": (periods.run_undone, "the first page of 100,000 entries of undone work"),
    "pg-undone": (partial(periods.run_undone, postgres=True), "the same on PostgreSQL"),
    "changes": (many_jobs.run_changes, "changing and pruning many jobs, beside creating them"),
    "pg-changes": (partial(many_jobs.run_changes, postgres=True), "the same on PostgreSQL"),
    "outage": (many_jobs.run_outage, "previews after 1,000 failures; pausing an incident's jobs"),
    "pg-outage": (partial(many_jobs.run_outage, postgres=True), "the same on PostgreSQL"),
    "versions": (versions.run, "CPU time beside the version given with --baseline"),
    "pg-versions": (partial(versions.run, postgres=True), "the same on PostgreSQL"),
    "versions-in-turns": (versions.alternate, "the rate of a burst, in turns with --baseline"),
    "profile": (profiles.run, "CPU per fire by stage, on SQLite"),
    "pg-profile": (profiles.on_postgres, "CPU per fire by stage, on PostgreSQL"),
    "profile-steady": (profiles.steady, "the same at 1,500 fires a second, on SQLite"),
    "pg-profile-steady": (profiles.steady_on_postgres, "the same, on PostgreSQL"),
}
ASKED_FOR = frozenset(
    name
    for name in WORKLOADS
    if name.removeprefix("pg-").startswith(("profile", "versions", "age", "soak"))
)
"""These do not run by default: they take long, inspect a process or need another version."""


def main() -> None:
    """Parse the command line and measure."""
    listing = "\n".join(f"  {name:18} {text}" for name, (_, text) in WORKLOADS.items())
    parser = argparse.ArgumentParser(
        prog="python -m bench",
        description="Measures Tocsin from outside: real processes, a real receiver.",
        epilog=f"workloads (by default not soak, age, versions, profile):\n{listing}\n\n"
        "How to read it: bench/README.md",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("workloads", nargs="*", metavar="WORKLOAD", help="what to measure")
    parser.add_argument("--quick", action="store_true", help="smaller and shorter: a smoke test")
    parser.add_argument("--runs", type=int, help="runs of each (3; 1 with --quick)")
    parser.add_argument("--jobs", type=int, metavar="N", help="jobs of a burst (10,000)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of the table")
    parser.add_argument("--output", type=Path, metavar="FILE", help="also write the JSON here")
    parser.add_argument(
        "--set",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a setting of the nodes, such as max_in_flight=500; can be repeated",
    )
    parser.add_argument(
        "--dir", type=Path, help="where databases are made (by default the temporary directory)"
    )
    parser.add_argument(
        "--flamegraphs", type=Path, metavar="DIR", help="where profiles are drawn as SVG"
    )
    parser.add_argument(
        "--size",
        type=int,
        action="append",
        default=[],
        metavar="N",
        help="jobs for active-jobs, beside 1,000 to compare with; can be repeated",
    )
    parser.add_argument(
        "--baseline", metavar="VERSION", help="to compare with: a commit, or a tocsin's path"
    )
    parser.add_argument("--program", metavar="VERSION", help="measure this commit or tocsin")
    parser.add_argument(
        "--kind",
        choices=features.KINDS,
        help="jobs for features (all) and profile-steady (plain); for overload, only its chains",
    )
    parser.add_argument(
        "--phase",
        action="append",
        default=[],
        metavar="NAME",
        help="a phase of heavy to run after its first (all); can be repeated",
    )
    sustained.add_options(parser)
    options = parser.parse_args()
    unknown = [name for name in options.workloads if name not in WORKLOADS]
    if unknown:
        parser.error(f"unknown workload: {', '.join(unknown)}; choose from {', '.join(WORKLOADS)}")
    env = {}
    for pair in options.set:
        name, equals, value = pair.partition("=")
        if not equals:
            parser.error(f"--set {pair}: write NAME=VALUE")
        env[f"TOCSIN_{name.upper()}"] = value

    where = machine()
    figures: list[Figure] = []
    with tempfile.TemporaryDirectory(prefix="tocsin-bench-", dir=options.dir) as home:
        bench = Bench(
            home=Path(home),
            quick=options.quick,
            runs=options.runs or (1 if options.quick else 3),
            env=env,
            jobs=options.jobs,
            baseline=options.baseline and versions.program(options.baseline, Path(home)),
            program=options.program and versions.program(options.program, Path(home)),
            **sustained.sizes(options),
            kind=options.kind,
            phases=tuple(options.phase),
            flamegraphs=options.flamegraphs,
            sizes=tuple(sorted(options.size)),
        )
        for name in options.workloads or [one for one in WORKLOADS if one not in ASKED_FOR]:
            workload, _ = WORKLOADS[name]
            figures += workload(bench)
            if not options.json and sys.stderr.isatty():
                sys.stderr.write(table(figures) + "\n")

    document = json.dumps(
        {"machine": where, "settings": env, "figures": [figure.to_json() for figure in figures]},
        indent=2,
    )
    if options.output:
        options.output.write_text(document + os.linesep)
    if options.json:
        print(document)
        return
    print(
        f"Tocsin bench · {where['at']} · {where['cpus']} CPUs · load {where['load_average']} · "
        f"Python {where['python']} · SQLite {where['sqlite']} · {where['system']} · "
        f"receiver: {where['receiver']}"
    )
    print(table(figures))


if __name__ == "__main__":
    main()
