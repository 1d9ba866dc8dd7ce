"""Changes that a fork makes to itself before it runs Tocsin, which spare it a cold start."""

import ctypes
import json
import os
import resource
import sys
from collections.abc import Callable
from pathlib import Path
from pkgutil import resolve_name

VARIABLE = "FORK_PRELUDE"

_CAPABILITY_VERSION = 0x20080522
_CLONE_NEWNS, _CLONE_NEWUSER = 0x20000, 0x10000000
_MS_BIND = 0x1000


def prelude(function: Callable[..., None], *arguments: object) -> dict[str, str]:
    """Return the variable with which a fork first calls a function from ``tests.support``."""
    return {VARIABLE: json.dumps([f"{function.__module__}:{function.__name__}", *arguments])}


def run_prelude() -> None:
    if VARIABLE in os.environ:
        name, *arguments = json.loads(os.environ.pop(VARIABLE))
        resolve_name(name)(*arguments)


def lower_constants(values: dict[str, int]) -> None:
    """Lower constants that no setting changes, given by their full names."""
    for path, value in values.items():
        module, _, name = path.rpartition(".")
        assert getattr(sys.modules[module], name) > value
        setattr(sys.modules[module], name, value)


def limit_open_files(count: int) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (count, count))


def limit_file_size(size: int) -> None:
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, size))


def drop_capabilities() -> None:
    """Make root a user like others, who may not write to everything."""
    if os.geteuid() == 0:
        call_libc("capset", (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION), (ctypes.c_uint32 * 6)())


def replace_hosts_file(path: str) -> None:
    """Use a file as ``/etc/hosts``, in a mount namespace of this process's own."""
    maps = {"setgroups": "deny", "uid_map": f"0 {os.geteuid()} 1", "gid_map": f"0 {os.getegid()} 1"}
    call_libc("unshare", _CLONE_NEWUSER | _CLONE_NEWNS)
    for name, text in maps.items():
        Path("/proc/self", name).write_text(text)
    call_libc("mount", os.fsencode(path), b"/etc/hosts", None, ctypes.c_ulong(_MS_BIND), None)


def call_libc(name: str, *arguments: object) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments):
        raise OSError(ctypes.get_errno(), f"{name} failed")
