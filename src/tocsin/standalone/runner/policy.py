"""The host's rules for which commands a job may run, and with which user and environment."""

from __future__ import annotations

import grp
import os
import pwd
import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from tocsin.standalone.adopt.cron_session import read_cron_session
from tocsin.standalone.cron.commands import basename
from tocsin.standalone.cron.shells import SHELLS
from tocsin.standalone.runner.config import Command
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.log import log
from tocsin.standalone.runner.shebang import Shebang, find_shebang, imply_shebang

Assignment = Mapping[str, Any]
"""The server's description of a run that this runner has taken."""

KILL_AFTER = 10.0
"""Default seconds between TERM and KILL."""

RUN_VARIABLE = "TOCSIN_RUN_ID"

DEFAULT_PATH = "/usr/bin:/bin"
"""The ``PATH`` that cron gives to commands."""

_STANDARD_FOLDERS = ("/usr/local/bin", "/usr/local/sbin", "/usr/sbin", "/sbin")
"""What a script's ``PATH`` ends with. They come last, so that they replace no program."""

SCRIPT_ENV_VARIABLE = "TOCSIN_SCRIPT_ENV"
"""The variable in which a node gives its own runner the variables for scripts, as JSON."""

_VARIABLES = (
    *("execution_id", "job_id", "job_name", "fire_time", "period", "period_key", "attempt"),
    "runner_name",
)


class NotStarted(Exception):
    """A command is not allowed or cannot start. The message never includes its arguments."""


class Account(NamedTuple):
    """The user and groups of a process."""

    name: str
    home: str
    uid: int
    gid: int
    groups: list[int] | None
    """``None`` if the process keeps the runner's identity."""


class Script(NamedTuple):
    """A script that runs from a file, as its ``#!`` line or its ``shell`` says."""

    name: str
    text: str
    interpreter: list[str]
    program: str
    """The name of the program that reads it, such as ``bash``."""
    options: list[str]
    """What that program gets before the path of the script."""

    @property
    def is_shell(self) -> bool:
        """Whether it is for a shell with POSIX syntax."""
        return self.program in SHELLS


class ProcessSpec(NamedTuple):
    """The arguments, environment and limits of a process to start; durations are in seconds."""

    argv: list[str]
    env: dict[str, str]
    account: Account
    directory: str
    stdin: str | None
    timeout: float | None
    kill_after: float
    success_codes: tuple[int, ...] | None
    keep_background: bool
    secrets: dict[str, str]
    """The variables that the file marks as secret."""
    pam: str | None = None
    mail_to: str | None = None
    is_unit: bool = False
    """Whether ``argv`` has the arguments of ``start_unit``, after the program that it needs."""
    script: Script | None = None
    """If set, ``argv`` has only the script's arguments until its file is written."""
    start_in: str | None = None
    """The folder in which the process starts, if it changes to ``directory`` by itself."""


class Policy:
    """The commands that this host allows: those configured, or any if ``free_form`` is set."""

    def __init__(
        self, files: ConfigFiles, *, free_form: bool, script_env: dict[str, str] | None = None
    ) -> None:
        """``script_env`` is to the scripts of jobs what ``env`` is to a named command."""
        self.files = files
        self.free_form = free_form
        # Python would hold back output to a pipe. Unbuffered, it prints many short lines far more
        # slowly, so a job can turn this off with an empty value.
        env = {"PATH": DEFAULT_PATH, "PYTHONUNBUFFERED": "1", **(script_env or {})}
        path = ":".join(dict.fromkeys((*env["PATH"].split(":"), *_STANDARD_FOLDERS)))
        self._script_env = {**env, "PATH": path}

    @property
    def commands(self) -> Mapping[str, Command]:
        """The named commands that are in force."""
        return self.files.config.commands

    @property
    def config_error(self) -> str:
        """Which files are rejected and why, a line for each; empty if none is."""
        return "\n".join(f"{path}: {reason}" for path, reason in self.files.errors.items())

    def reload(self) -> bool:
        """Reload the files if one changed; return whether commands or rejections changed."""
        commands, errors = self.commands, self.files.errors
        if not self.files.reload():
            return False
        self.log_rejections()
        if self.commands != commands:
            log("runner.config_loaded", commands=len(self.commands))
        return self.commands != commands or self.files.errors != errors

    def log_rejections(self) -> None:
        """Log each rejected file."""
        for line in self.config_error.splitlines():
            log("runner.config_rejected", reason=f"{line}; the rejected change has no effect")

    def warm_up(self) -> None:
        """Build a throwaway ``ProcessSpec``, because the first build in a new process is slow."""
        self.reload()
        with suppress(NotStarted):
            self.build_process_spec({"id": "", "command": next(iter(self.commands), "")})

    def build_process_spec(self, run: Assignment) -> ProcessSpec:
        """Return the process for a run; raise ``NotStarted`` if this host does not allow it."""
        if run.get("shell"):
            command, script_name = self._free_form_command(run), run["job_name"]
        else:
            command, script_name = self._named_command(run), run["command"]
        account = find_account(command.user, command.group)
        env = {
            "HOME": account.home,
            "LOGNAME": account.name,
            "USER": account.name,
            "SHELL": command.shell,
            "PATH": DEFAULT_PATH,
            **command.env,
            **(run.get("env") or {}),
            **{f"TOCSIN_{name.upper()}": str(run.get(name) or "") for name in _VARIABLES},
            RUN_VARIABLE: run["id"],
        }
        home = command.env.get("HOME", account.home)
        directory = command.directory or (home if _is_directory(home) else "/")
        if f"{directory}/".startswith("~/"):
            directory = home + directory[1:]
        secret_env = command.secret_env + self.files.config.secret_env
        known = {**read_cron_session(0).environment, **env} if command.pam and secret_env else env
        argv = command.argv or (command.shell, "-c", command.script or "", script_name)
        if command.unit:
            scope = "--user" if command.user_unit else "--system"
            argv = ("systemctl", scope, command.unit, *command.conditions)
        line = _find_usable_shebang(run, env["PATH"]) or imply_shebang(command.shell)
        script = None
        if line and command.script:
            script = _prepare_script(script_name, command.script, line, env, directory)
        return ProcessSpec(
            argv=[*(() if script else argv), *(run.get("args") or ())],
            script=script,
            env=env,
            account=account,
            directory=directory,
            stdin=command.stdin if run.get("stdin") is None else run["stdin"],
            timeout=_shorter_duration(command.timeout, run.get("timeout_ms"), None),
            kill_after=_shorter_duration(command.kill_after, run.get("kill_after_ms"), KILL_AFTER),
            success_codes=command.success_codes,
            keep_background=command.keep_background,
            secrets={name: known[name] for name in secret_env if name in known},
            pam=command.pam,
            is_unit=bool(command.unit),
            mail_to=command.mail_to,
        )

    def _free_form_command(self, run: Assignment) -> Command:
        if not self.free_form:
            raise NotStarted(
                "this runner runs only the named commands in its file; "
                "shell text needs tocsin runner --allow-any-command"
            )
        return Command(
            script=run["command"],
            shell=run["shell"],
            user=run.get("user"),
            directory=run.get("directory"),
            env=self._script_env,
            keep_background=bool(run.get("keep_background")),
        )

    def _named_command(self, run: Assignment) -> Command:
        name = run["command"]
        command = self.commands.get(name)
        if command is None:
            raise NotStarted(f"the runner's file has no command {name}")
        location = f"of command {name} in the runner's file"
        for number, argument in enumerate(run.get("args") or (), 1):
            if not any(pattern.fullmatch(argument) for pattern in command.allow_args):
                raise NotStarted(f"argument {number} matches no pattern in allow_args {location}")
        for variable in run.get("env") or ():
            if not command.allows_variable(variable):
                raise NotStarted(f"variable {variable} is not in allow_env {location}")
        if run.get("stdin") is not None and not command.allow_stdin:
            raise NotStarted(f"standard input needs allow_stdin = true {location}")
        for field in ("user", "directory"):
            if run.get(field) is not None:
                raise NotStarted(f"a job cannot change the {field} {location}")
        return command


def _find_usable_shebang(run: Assignment, search_path: str) -> Shebang | None:
    """Return the ``#!`` line that runs a job's script.

    If this host lacks the line's programs, the job's ``shell`` runs the script instead.
    """
    if not run.get("shell") or (line := find_shebang(run["command"], run["shell"])) is None:
        return None
    program = line.interpreter[0]
    if not all(shutil.which(needed, path=search_path) for needed in (line.path, program)):
        log("run.interpreter_missing", run=run["id"], interpreter=program, shell=run["shell"])
        return None
    return line


def _prepare_script(
    name: str, text: str, line: Shebang, env: dict[str, str], directory: str
) -> Script:
    """Return a script that runs as a ``#!`` line says, and add what that needs to ``env``."""
    text, (program, *options) = text.removeprefix("\ufeff"), line.interpreter
    if basename(program).startswith("python"):
        # Python imports from the folder of a file, where a job's script has no modules.
        env["PYTHONPATH"] = ":".join(filter(None, (env.get("PYTHONPATH"), directory)))
    if basename(program).startswith("php") and "<?" not in text:
        raise NotStarted("PHP would only print this script; begin it with <?php")
    if text.partition("\n")[0].endswith("\r"):
        text = text.replace("\r\n", "\n")
    if startup := env.get("BASH_ENV", ""):
        # Bash reads this file before it is in the job's directory.
        env["BASH_ENV"] = startup if startup[0] in "/$~" else f"{directory}/{startup}"
    if basename(program) == "busybox" and options:
        program, *options = options
    # A name such as `email.py` or `sync.json` would mean something to the interpreter.
    return Script(name.replace(".", "-"), text, line.argv, basename(program), options)


def find_account(user: str | None, group: str | None) -> Account:
    """Look up a user and group, by name or number; raise ``NotStarted`` if they cannot be used."""
    uid, gid = os.geteuid(), os.getegid()
    try:
        if user is None or user.isdecimal():
            entry = pwd.getpwuid(uid if user is None else int(user))
        else:
            entry = pwd.getpwnam(user)
        account = Account(entry.pw_name, entry.pw_dir, entry.pw_uid, entry.pw_gid, None)
    except KeyError:
        if user is not None:
            raise NotStarted(f"this host has no user {user}") from None
        account = Account(str(uid), "/", uid, gid, None)  # as in a container
    if account.uid == uid and group is None:
        return account._replace(gid=gid)
    if group is not None:
        try:
            account = account._replace(
                gid=int(group) if group.isdecimal() else grp.getgrnam(group).gr_gid
            )
        except KeyError:
            raise NotStarted(f"this host has no group {group}") from None
    if uid == 0:
        return account._replace(groups=os.getgrouplist(account.name, account.gid))
    if (account.uid, account.gid) != (uid, gid):
        identity = f"user {user}" if account.uid != uid else f"group {group}"
        raise NotStarted(f"only a runner that runs as root can change to {identity}")
    return account


def _shorter_duration(seconds: float | None, milliseconds: float | None, default: Any) -> Any:
    limits = (seconds, None if milliseconds is None else milliseconds / 1_000)
    return min((limit for limit in limits if limit is not None), default=default)


def _is_directory(path: str) -> bool:
    try:
        return Path(path).is_dir()
    except OSError:
        return False
