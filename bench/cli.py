"""The time of short commands against a local node, from the start of the process to its end."""

import contextlib
import resource
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from tests.support.processes.process import KEY, clean_environment, tocsin_command

from bench.context import Bench
from bench.nodes import Cluster
from bench.report import Figure, Figures

COMMANDS = {"apply of one job": ("apply", "job.yaml"), "jobs list": ("jobs", "list")}

JOB_FILE = """\
jobs:
  - name: report
    schedule:
      cron: "0 0 1 1 *"
    target:
      log: round {number}
"""
"""It differs in each round, so that ``apply`` always has a change to store."""


def run(bench: Bench) -> list[Figure]:
    """Time ``apply`` and ``jobs list``, alternating with ``--baseline`` if that is given."""
    figures = Figures("command line")
    programs = [bench.program, *([bench.baseline] if bench.baseline else [])]
    bench.say("command line")
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(bench.directory())
        clusters = [stack.enter_context(bench.cluster(program=program)) for program in programs]
        for number in range(3 if bench.quick else 5):
            (folder / "job.yaml").write_text(JOB_FILE.format(number=number))
            for name, words in COMMANDS.items():
                own, *other = [_time_command(cluster, words, folder) for cluster in clusters]
                if number == 0:  # This round compiles the bytecode.
                    continue
                for measure, seconds in own.items():
                    figures.add(
                        f"{name}, {measure}",
                        "ms",
                        1_000 * seconds,
                        baseline_name="other" if other else "",
                        baseline=1_000 * other[0][measure] if other else None,
                    )
    return figures.all()


def _time_command(cluster: Cluster, words: Sequence[str], folder: Path) -> dict[str, float]:
    program = [str(cluster.first.program)] if cluster.first.program else tocsin_command()
    env = clean_environment(
        {
            "TOCSIN_SERVER": f"http://127.0.0.1:{cluster.port}",
            "TOCSIN_KEY": KEY,
            "XDG_CONFIG_HOME": str(folder),
            # An installed program has bytecode, which a checkout may lack.
            "PYTHONDONTWRITEBYTECODE": "",
            "PYTHONPYCACHEPREFIX": str(folder / "bytecode"),
        }
    )
    cpu_before, began = _cpu_seconds(cluster), time.perf_counter()
    done = subprocess.run(
        [*program, *words], env=env, cwd=folder, capture_output=True, text=True, check=False
    )
    seconds = time.perf_counter() - began
    if done.returncode or "report" not in done.stdout:
        raise RuntimeError(f"tocsin {' '.join(words)} failed: {done.stdout}{done.stderr}")
    return {"wall time": seconds, "CPU with the node's": _cpu_seconds(cluster) - cpu_before}


def _cpu_seconds(cluster: Cluster) -> float:
    commands = resource.getrusage(resource.RUSAGE_CHILDREN)
    return commands.ru_utime + commands.ru_stime + cluster.cpu_seconds()
