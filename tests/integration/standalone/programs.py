"""Run the standalone program as a process."""

import subprocess
from pathlib import Path

from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import WAIT_TIMEOUT, clean_environment

ROOT = Path(__file__).parents[3]
NOWHERE = f"http://127.0.0.1:{REFUSED}"


def run(program, *args, **env):
    line = [*program, *map(str, args)]
    env = clean_environment({"COLUMNS": "80", **env})
    return subprocess.run(
        line, env=env, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False
    )
