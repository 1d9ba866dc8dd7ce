"""``tocsin runner --check``, which finds the mistakes in the runner's files and runs nothing."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import textwrap
from collections.abc import Callable
from pathlib import Path

from tocsin.standalone.adopt.drift import find_drift
from tocsin.standalone.cron.cures import JOB_CURES, find_single_line
from tocsin.standalone.cron.shells import SHELLS
from tocsin.standalone.runner.addresses import call_any_node
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.journal import ConnectionSettings
from tocsin.standalone.runner.policy import NotStarted, Policy, ProcessSpec
from tocsin.standalone.runner.schedules import describe_refusals, read_schedules
from tocsin.standalone.runner.server import Unavailable
from tocsin.standalone.watch.cron_results import find_hiding

_CHECKED_SHELLS = SHELLS | {"fish"}
"""The shells in which ``-n`` only parses. For another program, it may mean anything."""


def check_files(files: ConfigFiles, find_settings: Callable[[], ConnectionSettings]) -> int:
    """List the commands and print each mistake; return 2 if there is one, 1 if that is unknown."""
    problems = [f"{path}: {reason}" for path, reason in files.errors.items()] + find_drift(files)
    commands, policy = files.config.commands, Policy(files, free_form=False)
    width = max(map(len, commands), default=0)
    described, unchecked = {}, None
    try:
        described = _check_schedules(files, find_settings, problems)
    except (ConfigError, Unavailable) as error:
        unchecked = error
    for name in commands:
        try:
            spec = check_command(policy, name)
        except NotStarted as error:
            problems.append(f"{files.locate(name)}: commands.{name}: {error}")
        else:
            print(
                f"{name:{width}}  runs as {spec.account.name}  {described.get(name, '')}".rstrip()
            )
    if not commands and not problems:
        print(f"{files.path} has no commands")
    for name, command in commands.items():
        line = find_single_line(command.script or shlex.join(command.argv), command.shell)
        if doubt := find_hiding(line, command.shell, JOB_CURES):
            print(
                textwrap.fill(
                    f"{name}: {doubt.describe()}.",
                    80,
                    subsequent_indent="  ",
                    break_on_hyphens=False,
                )
            )
        if command.job and not command.has_job:
            print(f"{name} has no schedule, so these have no effect: {', '.join(command.job)}")
    for variable in files.config.secret_env:
        if not any(
            variable in command.env or command.allows_variable(variable)
            for command in commands.values()
        ):
            print(f"secret_env: no command has the variable {variable}")
    for path in files.ignored():
        print(f"{path} is ignored: only NAME.toml is read")
    for problem in problems:
        print(f"tocsin runner: {problem}", file=sys.stderr)
    if unchecked:
        print(f"tocsin runner: cannot check the schedules: {unchecked}", file=sys.stderr)
    return 2 if problems else 1 if unchecked else 0


def check_command(policy: Policy, name: str) -> ProcessSpec:
    """Return how a command would start; raise ``NotStarted`` if it could not."""
    spec = policy.build_process_spec({"id": "", "command": name})
    _check_paths(spec)
    if policy.commands[name].script and not spec.script:
        _check_syntax(spec)
    return spec


def _check_schedules(
    files: ConfigFiles, find_settings: Callable[[], ConnectionSettings], problems: list[str]
) -> dict[str, str]:
    """Have the server validate the schedules, storing nothing; return each in words, by command."""
    if not (schedules := read_schedules(files)):
        return {}
    settings = find_settings()
    body = {"schedules": schedules}
    status, response = call_any_node(settings.addresses, "check", settings.read_key(), body)
    if status != 200:
        raise Unavailable(f"the server returned {status}: {response.get('detail')}")
    problems += describe_refusals(files, response)
    return dict(response["descriptions"])


def _check_syntax(spec: ProcessSpec) -> None:
    """Raise ``NotStarted`` if a script's shell finds a syntax error in it."""
    shell, _, script, name = spec.argv
    if Path(shell).name not in _CHECKED_SHELLS:
        return
    account = spec.account
    options = ["-O", "extglob"] if shell.endswith("bash") and "extglob" in script else []
    try:
        done = subprocess.run(  # noqa: S603
            [shell, *options, "-n", "-c", script.encode(), name],
            env={"PATH": spec.env["PATH"]},
            cwd=spec.directory,
            user=account.uid,
            group=account.gid,
            extra_groups=account.groups,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=30,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise NotStarted(
            f"cannot run {shell} -n: {getattr(error, 'strerror', 'timeout')}"
        ) from None
    # For a mistake inside [[ ]], bash prints an error and exits with 0.
    if done.returncode or done.stderr:
        reason = done.stderr.decode(errors="replace").partition("\n")[0].removeprefix(f"{name}: ")
        raise NotStarted(f"{shell} rejects the script: {reason}")


def _check_paths(spec: ProcessSpec) -> None:
    """Raise ``NotStarted`` unless a command's directory and its program or shell exist."""
    if not os.path.isdir(spec.directory):  # noqa: PTH112  # does not raise
        raise NotStarted(f"this host has no directory {spec.directory}")
    program = (spec.script.interpreter if spec.script else spec.argv)[0]
    search_path = spec.env["PATH"]
    folders = [""] if "/" in program else search_path.split(":")
    if not any(os.access(Path(spec.directory, folder, program), os.X_OK) for folder in folders):
        where = "" if "/" in program else f" in PATH={search_path}"
        raise NotStarted(f"there is no executable file {program}{where}")
