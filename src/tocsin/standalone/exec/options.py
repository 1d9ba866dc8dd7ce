"""The options of ``tocsin exec``, which are parsed without a library to start quickly."""

from __future__ import annotations

from tocsin.standalone.cron_quotes import NEEDS_QUOTES, is_split_cron
from tocsin.standalone.exec.messages import print_warning
from tocsin.standalone.repeats import warn_about_repeats

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

MAX_OPTION_LENGTH = 40

OPTIONS_WITH_VALUE = (
    "--monitor",
    "--every",
    "--cron",
    "--oncalendar",
    "--success-codes",
    "--timezone",
    "--grace",
    "--server",
    "--key",
    "--namespace",
)
CHECKS = {
    "--expect": "expect",
    "--usual": "usual",
    "--failure-keyword": "failure_keywords",
    "--success-keyword": "success_keywords",
}
"""The options that may be repeated, and the monitor's fields that they set."""
ALIASES = {"--tz": "--timezone"}
SWITCHES = ("--no-output", "--no-background", "--send-kept")


class ExecOptions:
    """The parsed arguments of ``tocsin exec``."""

    __slots__ = ("checks", "command", "error", "switches", "unknown", "values")

    def __init__(
        self,
        values: dict[str, str],
        switches: set[str],
        command: Sequence[str],
        checks: dict[str, list[str]],
        unknown: str | None = None,
    ) -> None:
        self.values = values
        """The values of the options, by name."""
        self.switches = switches
        self.command = list(command)
        self.checks = checks
        """The values of the ``CHECKS``, by name."""
        self.unknown = unknown
        """The first option that this version does not know."""
        self.error = find_option_error(values, unknown) if command else None
        """Why the run cannot be reported. The command still runs."""
        if is_split_cron(values.get("--cron", ""), command):
            # The rest of the expression was taken for the command, which really follows "--".
            self.error = NEEDS_QUOTES
            if "--" in command[:-1]:
                self.command = self.command[self.command.index("--") + 1 :]


def parse_args(args: Sequence[str]) -> ExecOptions | None:
    """Parse the arguments; return ``None`` if help should be shown.

    An invalid option never prevents a command after ``--`` from running.
    """
    values: dict[str, str] = {}
    switches: set[str] = set()
    checks: dict[str, list[str]] = {}
    given: list[str] = []
    index, unknown = 0, None
    # An unknown option may have a value, so after one only "--" begins the command.
    while index < len(args) and (unknown or args[index].startswith("-")):
        name, has_value, value = args[index].partition("=")
        name = ALIASES.get(name, name)
        index += 1
        if name == "--" and not has_value:
            break
        if name in SWITCHES and not has_value:
            switches.add(name)
        elif (name in OPTIONS_WITH_VALUE or name in CHECKS) and (has_value or index < len(args)):
            if not has_value and not (unknown and args[index] == "--"):
                value = args[index]
                index += 1
            if name in CHECKS:
                checks.setdefault(name, []).append(value)
            elif name == "--success-codes" and name in values:
                values[name] += f",{value}"
            else:
                values[name] = value
                given.append(name)
        elif not unknown:
            if name in {"-h", "--help", "--help-all"} or "--" not in args[index:]:
                return None
            unknown = name[:MAX_OPTION_LENGTH]
    command = args[index:]
    if not command and ("--send-kept" not in switches or unknown):
        return None
    warn_about_repeats(given, print_warning)
    return ExecOptions(values, switches, command, checks, unknown)


def find_option_error(values: dict[str, str], unknown: str | None) -> str | None:
    """Return the option error that prevents reporting, if any."""
    if not values.get("--monitor"):
        return f"there is no option {unknown}" if unknown else "--monitor NAME is missing"
    kinds = [name for name in ("--every", "--cron", "--oncalendar") if name in values]
    if len(kinds) > 1:
        return f"{' and '.join(kinds)} exclude each other"
    try:
        parse_success_codes(values.get("--success-codes", ""))
    except ValueError as error:
        return str(error)
    return None


def parse_success_codes(text: str) -> list[int]:
    """Parse the ``--success-codes`` list; raise ``ValueError`` unless each code is 0 to 255."""
    codes = text.replace(",", " ").split()
    if not all(code.isdecimal() and len(code) < 4 and int(code) < 256 for code in codes):
        raise ValueError(
            f"--success-codes takes exit codes from 0 to 255, such as 1,24, not {text!r}"
        )
    return [int(code) for code in codes]
