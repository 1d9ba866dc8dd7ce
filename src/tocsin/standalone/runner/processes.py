"""Starting a command, and finding and signalling all of its processes. Linux only."""

from __future__ import annotations

import ctypes
import marshal
import os
import signal
import threading
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, NoReturn

from tocsin.standalone.runner.pam import open_session
from tocsin.standalone.runner.policy import RUN_VARIABLE, Account, NotStarted, ProcessSpec
from tocsin.standalone.runner.unit_start import start_unit

_READ_SIZE = 65_536

_PR_SET_NAME = 15
_PR_SET_CHILD_SUBREAPER = 36

_IGNORED_SIGNALS = [n for n in signal.valid_signals() if signal.getsignal(n) is signal.SIG_IGN]
"""Signals that Python or the runner's parent ignores. A command would inherit that setting."""

_REHEARSAL = marshal.dumps((["/"], {"PATH": "/"}, ("", "", 0, 0, None), ["."], False, None, False))
"""A request that changes nothing and fails at its last step, since a directory cannot be executed.

A forked process copies each page of memory on first use, which takes longer than the work itself.
"""

_prctl = ctypes.CDLL(None, use_errno=True).prctl


class Process(NamedTuple):
    """The identity of a process. The start time tells apart processes that had the same id."""

    pid: int
    start_time: int


class _ProcessStat(NamedTuple):
    parent: int
    group: int
    session: int
    is_zombie: bool


def become_supervisor() -> None:
    """Start a new session, and become the parent of any descendant process that is orphaned.

    A command that daemonizes itself therefore remains a descendant of this process.
    """
    os.setsid()
    _prctl(_PR_SET_NAME, b"tocsin-run", 0, 0, 0)
    if _prctl(_PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (1, 0, 0, 0))):
        raise OSError(ctypes.get_errno(), "cannot become a subreaper")


def close_descriptors(*, keep: int) -> None:
    """Close all file descriptors except the standard streams and ``keep``."""
    for name in os.listdir("/proc/self/fd"):  # noqa: PTH208
        if int(name) > 2 and int(name) != keep:
            with suppress(OSError):  # the listing's own descriptor is closed already
                os.close(int(name))


class Launcher:
    """A child process that is forked in advance, so that it can execute a command without delay."""

    def __init__(self) -> None:
        """Fork the child. The caller must have no other threads."""
        request, self._request = os.pipe()
        self._failure, failure = os.pipe()
        stdin, self._stdin = os.pipe()
        self.output, output = os.pipe()
        """The pipe with the command's standard output and standard error."""
        self.pid = os.fork()
        if self.pid == 0:
            os.close(self._request)  # the child exits when the parent's end is closed too
            _exec_on_request(request, stdin, output, failure)
        for descriptor in (request, stdin, output, failure):
            os.close(descriptor)
        self.process = find_process(self.pid)

    def start(self, spec: ProcessSpec) -> None:
        """Start the command; raise ``NotStarted`` or ``OSError`` if that fails."""
        account, has_input = tuple(spec.account), bool(spec.stdin)
        # Entering the directory first gives the usual error if the user cannot.
        folders = [spec.directory, *filter(None, [spec.start_in])]
        request = marshal.dumps(
            (spec.argv, spec.env, account, folders, has_input, spec.pam, spec.is_unit)
        )
        while request:
            request = request[os.write(self._request, request) :]
        os.close(self._request)
        reason = os.read(self._failure, _READ_SIZE)  # a successful exec closes the pipe
        if reason:
            raise NotStarted(reason.decode(errors="replace"))
        if spec.stdin:
            arguments = (self._stdin, spec.stdin)
            threading.Thread(target=_write_input, args=arguments, daemon=True).start()

    def close(self) -> None:
        """Kill the child process if no command is going to be started in it."""
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)


def _exec_on_request(request: int, stdin: int, output: int, failure: int) -> NoReturn:
    """In the forked child, wait for the parent to send a command, and then execute it."""
    try:
        os.setsid()
        for source, target in ((os.open(os.devnull, os.O_RDONLY), 0), (output, 1), (output, 2)):
            os.dup2(source, target)
        for number in _IGNORED_SIGNALS:
            signal.signal(number, signal.SIG_DFL)
        _execute(_REHEARSAL, stdin)
        data = b""
        while part := os.read(request, _READ_SIZE):
            data += part
        os.write(failure, _execute(data, stdin).encode(errors="replace"))
    except OSError as error:
        os.write(failure, _describe_failure("cannot start", error).encode())
    finally:
        os._exit(127)


def _execute(request: bytes, stdin: int) -> str:
    """Replace this process with the requested command, or return why that failed."""
    step = "cannot start"
    try:
        words, variables, identity, folders, has_input, pam, is_unit = marshal.loads(request)  # noqa: S302
        account = Account(*identity)
        if has_input:
            os.dup2(stdin, 0)
        step = f"PAM refuses a session for {account.name}"
        env = open_session(pam, account.name) if pam else {}
        step = f"cannot change to user {account.name}"
        if account.groups is not None:
            for pipe in (0, 1) if has_input else (1,):
                os.fchown(pipe, account.uid, account.gid)  # for commands that open /dev/stdout
            os.setgroups(account.groups)
            os.setgid(account.gid)
            os.setuid(account.uid)
        for folder in folders:
            step = f"cannot enter the directory {folder}"
            os.chdir(folder)
        step = f"cannot run {words[0]}"
        # As UTF-8, whatever the runner's locale is.
        argv = [word.encode() for word in words]
        env |= {name.encode(): value.encode() for name, value in variables.items()}
        if is_unit:
            _become_unit_starter(words[1:], env)
        os.execvpe(argv[0], argv, env)  # noqa: S606
    except (OSError, ValueError) as error:
        return _describe_failure(step, error)


def _become_unit_starter(arguments: list[str], env: dict[bytes, bytes]) -> NoReturn:
    """Drop what ``exec`` would drop. The command's user may be unable to read this program."""
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    close_descriptors(keep=2)
    os.environb.clear()
    os.environb.update(env)
    os._exit(start_unit(*arguments))


def _describe_failure(step: str, error: Exception) -> str:
    reason = getattr(error, "strerror", None) or "an argument or variable is not valid text"
    return f"{step}: {reason.lower()}"


def _write_input(pipe: int, text: str) -> None:
    with suppress(OSError), os.fdopen(pipe, "wb") as file:  # the command need not read it
        file.write(text.encode(errors="replace"))


def find_process(pid: int) -> Process | None:
    """Return the process that currently has this id, if there is one."""
    found = _read_stat(pid)
    return found[0] if found else None


def signal_descendants(*numbers: int, session: int | None = None) -> list[Process]:
    """Send signals to the process groups of this process's descendants, and return the latter.

    With ``session``, those in other sessions are left alone.
    """
    table, own = _list_processes(), os.getpid()
    living = _with_descendants(table, {own})
    # A process that keeps forking and exiting outruns the scan, but not a signal to its group.
    children = [process for process, status in table.items() if status.parent == own]
    if session is not None:
        living = [process for process in living if table[process].session == session]
        children = [process for process in children if table[process].session == session]
    for group in dict.fromkeys(table[process].group for process in living + children):
        if group != own:
            with suppress(ProcessLookupError, PermissionError):
                for number in numbers:
                    os.killpg(group, number)
    return living


def holds_pipe(process: Process, inode: int) -> bool:
    """Whether a process has a pipe open. One that cannot be examined, as under sudo, counts."""
    try:
        for link in Path(f"/proc/{process.pid}/fd").iterdir():
            with suppress(FileNotFoundError):  # it has closed the descriptor
                if str(link.readlink()) == f"pipe:[{inode}]":
                    return True
    except OSError:
        return True
    return False


def name_processes(processes: Iterable[Process]) -> str:
    """Name the programs that processes run, up to five, and never their arguments."""
    names = set()
    for process in processes:
        with suppress(OSError):  # it has ended
            names.add(Path(f"/proc/{process.pid}/comm").read_text(errors="replace").strip())
    return ", ".join(sorted(names)[:5])


def find_orphans(run_id: str, known: Collection[Process]) -> list[Process]:
    """Return the processes that are still running for a run whose supervisor has died.

    The search starts from the ``known`` processes and those with the run's id in their environment.
    It adds all processes in the same sessions, and all their descendants. A process that has left
    the session and the tree, and has also unset the id, is missed.
    """
    table = _list_processes()
    marker = f"{RUN_VARIABLE}={run_id}".encode()
    roots = {}
    for process, status in table.items():
        with suppress(OSError):  # it has ended, or belongs to another user
            environment = Path(f"/proc/{process.pid}/environ")
            if process in known or marker in environment.read_bytes().split(b"\0"):
                roots[process.pid] = status.session
    # A session that another program leads, such as atd, is not the run's.
    foreign = {
        process.pid for process, status in table.items() if not status.is_zombie
    } - roots.keys()
    sessions = set(roots.values()) - foreign - {0}
    members = {process.pid for process, status in table.items() if status.session in sessions}
    return _with_descendants(table, members | roots.keys())


def send_signals(processes: Iterable[Process], *numbers: int) -> None:
    """Send signals to processes, except those that have ended or may not be signalled."""
    for process in processes:
        with suppress(ProcessLookupError, PermissionError):
            for number in numbers:
                os.kill(process.pid, number)


def _with_descendants(table: dict[Process, _ProcessStat], roots: set[int]) -> list[Process]:
    """Return the living processes from ``roots`` down, in the order in which to signal them.

    Parents come first, because a shell that sees its child die starts its next command.
    """
    children: dict[int, list[int]] = {}
    for process, status in table.items():
        children.setdefault(status.parent, []).append(process.pid)
    found, pending = set(), list(roots)
    while pending:
        found.add(pid := pending.pop())
        pending += children.pop(pid, ())
    found.discard(os.getpid())
    parents = {
        process.pid: status.parent for process, status in table.items() if process.pid in found
    }

    def depth(process: Process) -> int:
        pid, steps = process.pid, 0
        while pid in parents and steps < len(parents):  # a reused id can close a loop
            pid, steps = parents[pid], steps + 1
        return steps

    living = (
        process
        for process, status in table.items()
        if process.pid in found and not status.is_zombie
    )
    return sorted(living, key=depth)


def _list_processes() -> dict[Process, _ProcessStat]:
    pids = map(int, filter(str.isdecimal, os.listdir("/proc")))  # noqa: PTH208
    return dict(filter(None, map(_read_stat, pids)))


def _read_stat(pid: int) -> tuple[Process, _ProcessStat] | None:
    try:
        with open(f"/proc/{pid}/stat", "rb", buffering=0) as file:  # noqa: PTH123  # faster
            fields = file.read().rpartition(b")")[2].split()
        # A process whose first thread has exited shows as a zombie while the others run.
        is_zombie = fields[0] == b"Z" and fields[17] == b"1"
        parent, group, session = map(int, fields[1:4])
        return Process(pid, int(fields[19])), _ProcessStat(parent, group, session, is_zombie)
    except (OSError, IndexError):
        return None
