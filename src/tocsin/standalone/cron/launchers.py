"""Which job a crontab line runs: its program, and the subcommand of a well-known launcher.

The result leaves the host, and any other argument may be a password. So a word is taken only where
its position proves what it is, and an unknown option ends the search.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple

from tocsin.standalone.cron.commands import (
    CONTAINERS,
    INTERPRETERS,
    SCRIPT_EXTENSION,
    SUBSTITUTION,
    basename,
    is_setup_command,
    name_program,
    split_statements,
    strip_wrapper_commands,
)
from tocsin.standalone.cron.shells import COMMAND_OPTION, SHELLS, skip_options

_LAUNCHER_NAMES = """
apt apt-get artisan borg bun cake certbot composer console django django-admin django-admin.py dnf
docker drush flask git magento make manage.py mix npm occ pnpm podman rails rake rclone restic
scrapy spark systemctl thor wp wp-cli.phar yarn yii yum
"""
_LAUNCHERS = frozenset(_LAUNCHER_NAMES.split())
"""Programs whose first operand is a subcommand."""

_RUNNERS = re.compile(
    r"(bundle|pyenv|rbenv) exec|(hatch|pdm|pipenv|poetry|uv) run|npx|run-one|systemd-cat"
)
"""What starts the command that follows it."""

_SCRIPT_RUNNERS = re.compile(r"(bun|composer|npm|pnpm|yarn) run(-script)?")
_SKIPPED = re.compile(r"(--[\w-]+|[A-Z_]+)=.*|-[qs]|--(allow-root|quiet|silent|trace)", re.DOTALL)
"""What may come before a subcommand, because it takes no further word as its value."""

_SUBCOMMAND = re.compile(r"([A-Za-z][\w:./-]*)(\[.*)?", re.DOTALL)
_RAILS_METHOD = re.compile(r"([A-Z][\w:]{0,100}\.\w+)(\W.*)?", re.DOTALL)
_VARIABLE = re.compile(r"\$\{?(\w+)\}?")
_CONTAINER_FLAG = re.compile(r"-[ditT]+|--(detach|init|interactive|no-deps|rm|tty)|--[\w-]+=.*")
_CONTAINER_OPTION = re.compile(r"-[euw]|--(env|env-file|user|workdir)")
_MAX_DEPTH = 10


class Job(NamedTuple):
    """What tells a line from the others, whatever its directory and arguments."""

    program: str
    subcommand: str = ""
    operand: str = ""
    """A container's image, or an unknown variable. It is compared, and never sent."""


def find_job(command: str, variables: Mapping[str, str], depth: int = 0) -> Job:
    """Return the job of a command's first statement that does work."""
    statements = split_statements(SUBSTITUTION.sub("_", command))
    stripped = (strip_wrapper_commands(words, enter=False) for words in statements)
    jobs = [
        (is_setup_command(words), _read_statement(words, variables, depth + 1))
        for words in stripped
        if words and depth < _MAX_DEPTH
    ]
    work = (job for is_setup, job in jobs if not (is_setup or job.program == "sleep"))
    return next(work, jobs[0][1] if jobs else Job("command"))


def _read_statement(words: list[str], variables: Mapping[str, str], depth: int) -> Job:
    words = strip_wrapper_commands(words, enter=False)
    if not words or depth > _MAX_DEPTH:
        return Job("command")
    name, rest = basename(words[0]), words[1:]
    if (variable := _VARIABLE.fullmatch(words[0])) and variable[1] in variables:
        inner = [*variables[variable[1]].split(), *rest]
    elif variable or name == "_":
        inner = rest if rest and _is_script(rest[0]) else []
    elif _is_interpreter(name):
        if name in SHELLS and (text := _find_shell_text(rest)):
            return find_job(text, variables, depth)
        inner = _find_script(rest)
        if name.startswith("python") and "-m" in rest[: len(rest) - len(inner)]:
            inner = rest[rest.index("-m") + 1 :]
    elif CONTAINERS.fullmatch(name) and (verb := _find_container_verb(rest)):
        operand, inner = _enter_container(rest[verb:], is_exec=rest[verb - 1] == "exec")
        job = _read_statement(inner, variables, depth + 1) if inner else Job(name, rest[verb - 1])
        return job if inner else job._replace(operand=re.split("[:@]", basename(operand))[0])
    else:
        inner = _strip_runner(name, rest)
    if inner:
        return _read_statement(inner, variables, depth + 1)
    program = name_program(words[0])
    subcommand = _find_subcommand(name, rest) if name in _LAUNCHERS else ""
    return Job(program, subcommand, name if variable else "")


def _is_interpreter(name: str) -> bool:
    return name in SHELLS or bool(INTERPRETERS.fullmatch(name))


def _find_shell_text(arguments: list[str]) -> str:
    """Return what a shell's ``-c`` runs. After a script's name, ``-c`` is that script's option."""
    at = skip_options(arguments, 0)
    has_text = any(map(COMMAND_OPTION.fullmatch, arguments[:at]))
    return "".join(arguments[at : at + 1]) if has_text else ""


def _is_script(word: str) -> bool:
    return bool(SCRIPT_EXTENSION.search(word)) or basename(word) in _LAUNCHERS


def _find_script(arguments: list[str]) -> list[str]:
    """Return an interpreter's script with its arguments. After an option, a word may be a value."""
    for at, word in enumerate(arguments):
        if word in {"-c", "-m"} or re.fullmatch("-[a-z]+c", word):
            break
        if not word.startswith("-") and "=" not in word:
            return arguments[at:] if not at or _is_script(word) else []
    return []


def _strip_runner(name: str, rest: list[str]) -> list[str]:
    for length in (0, 1):
        if _RUNNERS.fullmatch(" ".join([name, *rest[:length]])):
            return [] if "".join(rest[length : length + 1]).startswith("-") else rest[length:]
    return []


def _find_container_verb(arguments: list[str]) -> int:
    """Return the position after ``run`` or ``exec``, or 0."""
    return next((at + 1 for at, word in enumerate(arguments) if word in {"run", "exec"}), 0)


def _enter_container(arguments: list[str], *, is_exec: bool) -> tuple[str, list[str]]:
    """Return the container or image, and its command if that is certainly one.

    What follows an image may be an argument of its entry point, and an unknown option may have
    shifted the words. Either way, only a program that is known by name counts.
    """
    at, is_certain = 0, is_exec
    while at < len(arguments) and arguments[at].startswith("-"):
        is_flag = bool(_CONTAINER_FLAG.fullmatch(arguments[at]))
        is_certain &= is_flag or bool(_CONTAINER_OPTION.fullmatch(arguments[at]))
        at += 1 if is_flag else 2
    operand, *command = arguments[at:] or [""]
    name = basename("".join(command[:1]))
    is_known = name in _LAUNCHERS or _is_interpreter(name) or _strip_runner(name, command[1:])
    return operand, command if is_certain or is_known else []


def _find_subcommand(launcher: str, arguments: list[str]) -> str:
    first, *rest = [word for word in arguments if not _SKIPPED.fullmatch(word)] or [""]
    pattern = _SUBCOMMAND
    if _SCRIPT_RUNNERS.fullmatch(f"{launcher} {first}"):
        first = "".join(rest[:1])
    elif (launcher, first) == ("rails", "runner"):
        code = rest[2:3] if rest[:1] in (["-e"], ["--environment"]) else rest[:1]
        if _RAILS_METHOD.fullmatch("".join(code)):
            first, pattern = code[0], _RAILS_METHOD
    found = pattern.fullmatch(first)
    # Many programs are called console. Only Symfony's commands have a colon.
    return found[1] if found and (launcher != "console" or ":" in found[1]) else ""
