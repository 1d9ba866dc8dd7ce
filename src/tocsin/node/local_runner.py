"""The command runner that a node starts as a child process, if its settings ask for one."""

import asyncio
import fcntl
import json
import os
import re
import sys
import sysconfig
import textwrap
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import structlog

from tocsin.domain.access.keys import secret_hash
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.errors import StoreError
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.runners import model as runners
from tocsin.node.settings import Settings
from tocsin.services.access.random_secrets import new_runner_key
from tocsin.standalone.runner.policy import DEFAULT_PATH, SCRIPT_ENV_VARIABLE, find_account
from tocsin.standalone.runner.server_stop import (
    REPORT_TIME,
    SERVER_STOP_SIGNAL,
    STOP_GRACE_VARIABLE,
)
from tocsin.store.port import RunnerStore

log = structlog.stdlib.get_logger("tocsin")

RESTART_DELAY = 5.0

_INHERITED = ("PATH", "HOME", "LANG", "TZ", "PYTHONPATH", "SSL_CERT_FILE", "SSL_CERT_DIR")
"""Other variables may hold the node's credentials."""

_END_WITH_PARENT = (
    "import ctypes, os, sys; ctypes.CDLL(None).prctl(1, 15); os.execv(sys.argv[1], sys.argv[1:])"
)
"""``prctl(PR_SET_PDEATHSIG, SIGTERM)``: a killed node must not leave a runner with an old key."""


async def run_local_runner(
    settings: Settings, store: RunnerStore, url: str, now: Callable[[], Millis]
) -> None:
    """Run a command runner as a child process, and restart it when it exits, until cancelled.

    Commands that the runner has started keep running after it exits. With ``runner_stop_commands``
    a cancellation waits for them instead, and the API must still take their results meanwhile.
    """
    command = [sys.executable, "-m", "tocsin", "runner", "--allow-http"]
    state_dir = Path(settings.runner_state_dir)
    # Without a file of its own, the runner would read that of the host's ordinary runner.
    config = settings.runner_file or state_dir / "no-commands.toml"
    command += ["--config", str(config), "--state-dir", str(state_dir)]
    if settings.runs_scripts:
        command.append("--allow-any-command")
        _warn_about_scripts(settings)
    if sys.platform == "linux":
        command = [sys.executable, "-c", _END_WITH_PARENT, *command]
    environment = {key: os.environ[key] for key in _INHERITED if key in os.environ}
    environment[SCRIPT_ENV_VARIABLE] = json.dumps(_build_script_env())
    grace = settings.shutdown_grace / SECOND if settings.runner_stop_commands else None
    if grace is not None:
        environment[STOP_GRACE_VARIABLE] = str(grace)
    # A certificate is valid for the public name, not for the listening address.
    environment["TOCSIN_SERVER"] = (settings.tls_cert and settings.public_url) or url
    while True:
        key, name = new_runner_key(), None
        try:
            with _lock_runner_name(state_dir, settings.node_name) as name:
                if settings.runner_file is None:
                    config.touch(mode=0o600)
                await store.ensure_runner(
                    namespace=DEFAULT_NAMESPACE,
                    name=name,
                    labels=[runners.SERVER_LABEL],
                    key_hash=secret_hash(key),
                    now=now(),
                )
                status = await _run_process(command, environment | {"TOCSIN_KEY": key}, grace)
        except (StoreError, OSError) as error:
            log.warning("runner.not_started", runner=name, error=str(error))
        else:
            log.error("runner.exited", runner=name, status=status)
        await asyncio.sleep(RESTART_DELAY)


def _build_script_env() -> dict[str, str]:
    """Return the variables that scripts get from the server: ``PATH``, and ``TZ`` if it is set.

    Cron's folders come first, so that a script finds the same programs as on any other runner.
    Relative folders are left out, because a script has another working directory than the server.
    """
    folders = [*DEFAULT_PATH.split(":"), *os.get_exec_path(), sysconfig.get_path("scripts")]
    env = {"PATH": ":".join(dict.fromkeys(filter(os.path.isabs, folders)))}
    if "TZ" in os.environ:
        env["TZ"] = os.environ["TZ"]
    return env


def _warn_about_scripts(settings: Settings) -> None:
    """Say who can read the master key, at any log level if a person reads the output."""
    who = "reaches this server" if settings.auth == "off" else "may define command jobs"
    meaning = (
        f"This server runs the scripts of jobs as the user {find_account(None, None).name}. "
        f"Everybody who {who} can read its database and master key."
    )
    if settings.log_format == "json":
        log.warning("runner.runs_scripts", meaning=meaning)
    else:
        print(textwrap.indent(textwrap.fill(meaning, 74), "    "), file=sys.stderr, end="\n\n")


@contextmanager
def _lock_runner_name(state_dir: Path, node_name: str) -> Iterator[str]:
    """Lock the file that holds the runner's name, and yield the name, creating it if needed.

    The name is saved so that it survives a change of host name: only a runner of that name can
    report the results in the state directory. The lock keeps a second node from using the name.
    """
    state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
    with (state_dir / "name").open("a+", encoding="ascii", errors="replace") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            remedy = "give each node its own TOCSIN_RUNNER_STATE_DIR"
            raise OSError(f"another node uses {state_dir}; {remedy}") from None
        file.seek(0)
        name = file.read().strip()
        if not runners.LABEL.fullmatch(name):
            name = re.sub("[^a-z0-9._-]", "-", f"{runners.SERVER_LABEL}-{node_name}".lower())[:100]
            file.truncate(0)
            print(name, file=file, flush=True)
        yield name


async def _run_process(command: list[str], environment: dict[str, str], grace: float | None) -> int:
    process = await asyncio.create_subprocess_exec(
        *command,
        env=environment,
        stdin=asyncio.subprocess.DEVNULL,
        start_new_session=True,  # Ctrl-C is for the node, which then stops the runner.
    )
    try:
        return await process.wait()
    finally:
        with suppress(ProcessLookupError):
            if grace is None:
                process.terminate()
            else:
                await _stop_with_commands(process, grace)


async def _stop_with_commands(process: asyncio.subprocess.Process, grace: float) -> None:
    process.send_signal(SERVER_STOP_SIGNAL)
    try:
        # Even a grace of zero leaves time to store the results of the killed commands.
        await asyncio.wait_for(process.wait(), max(grace, REPORT_TIME))
    except TimeoutError:
        log.warning("runner.results_not_stored", meaning="the next start reports these runs")
        process.kill()
