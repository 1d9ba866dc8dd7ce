"""Parse systemd unit files."""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager

from tocsin.importers.errors import Untranslatable

_COMMENT = re.compile(r"^[ \t]*[#;].*\n", re.MULTILINE)
_OFF = frozenset({"", "0", "no", "false", "off"})
_LSB_STATUSES = (
    "SUCCESS FAILURE INVALIDARGUMENT NOTIMPLEMENTED NOPERMISSION NOTINSTALLED NOTCONFIGURED "
    "NOTRUNNING"
)
_EXIT_STATUSES = {name: code for code, name in enumerate(_LSB_STATUSES.split())} | {
    name.removeprefix("EX_"): code for name, code in vars(os).items() if name.startswith("EX_")
}
"""The exit status names of ``systemd.exec(5)``."""

_SHARED_LIST = re.compile(r"Condition|Assert|On(?=Calendar|\w+Sec)")
"""Settings with the same match form one list, which an empty value for any of them resets."""
_NEVER_RESET = re.compile(
    r"After|Before|Wants|Requires|Requisite|BindsTo|PartOf|Conflicts|OnFailure|OnSuccess"
)

Unit = dict[str, list[str]]


def parse_unit(text: str) -> Unit:
    """Parse a systemd unit file into a mapping from each setting to its list of values."""
    settings: dict[str, list[str]] = {}
    for line in " ".join(
        part.strip() for part in _COMMENT.sub("", text).split("\\\n")
    ).splitlines():
        name, found, value = line.strip().partition("=")
        if not found or name.startswith(("#", ";", "[")):
            continue
        if value.strip():
            settings.setdefault(name.rstrip(), []).append(value.strip())
        elif shared := _SHARED_LIST.match(name):
            for other in filter(_SHARED_LIST.match, list(settings)):
                if other.startswith(shared[0]):
                    del settings[other]
        elif not _NEVER_RESET.fullmatch(name.rstrip()):
            settings.pop(name.rstrip(), None)
    return settings


def get_last_value(unit: Unit, name: str) -> str:
    """Return the last value assigned to a unit setting, or an empty string."""
    return unit.get(name, [""])[-1]


def is_setting_enabled(unit: Unit, name: str) -> bool:
    """Return whether a setting is present and not false."""
    return get_last_value(unit, name).lower() not in _OFF


@contextmanager
def reading_timespans() -> Iterator[None]:
    """Raise ``Untranslatable`` for a malformed time span in the block."""
    try:
        yield
    except ValueError as error:
        raise Untranslatable(str(error)) from None


def parse_success_statuses(service: Unit) -> tuple[list[int], list[str]]:
    """Split ``SuccessExitStatus`` into non-zero exit codes and everything else, such as signals."""
    codes, others = set(), []
    for word in " ".join(service.get("SuccessExitStatus", [])).split():
        code = int(word) if re.fullmatch(r"[0-9]{1,3}", word) else _EXIT_STATUSES.get(word)
        if code is None or code > 255:
            others.append(word)
        elif code:
            codes.add(code)
    return sorted(codes), others
