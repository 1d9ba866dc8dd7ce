"""The advice that follows the refusal of a local address or of a script on the server.

Both are off by default, and each needs a restart. So that one restart is enough, every refusal
names all such options that the server lacks. The options are the last line, so that they are easy
to copy, and so that a message which is cut never shows them without their risks. The web UI relies
on that too. The advice never quotes the server's settings, because viewers and channels read it.
"""

import shlex
from dataclasses import dataclass, replace

_OPENING = "One restart can allow what this server refuses, at these risks:"


def without_advice(error: str) -> str:
    """Return only the refusal, for a place that has one line."""
    return error.partition(f"\n{_OPENING}")[0]


@dataclass(frozen=True, kw_only=True, slots=True)
class MissingOptions:
    """What a server refuses now, and a restart could allow."""

    addresses: tuple[str, ...] = ()
    """The entries that its allow list lacks."""
    has_allow_list: bool = False
    """Whether that list has entries already, which the option on its own would replace."""
    scripts: bool = False

    def advise_on_address(self, entry: str, *, is_covered: bool) -> str:
        """Return the lines after the refusal of a call that needs this entry of the allow list.

        It ``is_covered`` if one of the missing addresses would allow the call too.
        """
        needed = self if is_covered else replace(self, addresses=(entry, *self.addresses))
        return needed._advise(entry)

    def advise_on_script(self) -> str:
        """Return the lines after the refusal of a script; empty if no option would help."""
        return self._advise(None) if self.scripts else ""

    def _advise(self, entry: str | None) -> str:
        lines, options = [_OPENING], []
        if self.addresses:
            options += ["--egress-allow", ",".join(self.addresses)]
            lines.append("- Addresses (TOCSIN_EGRESS_ALLOW): any job can call any service there.")
            if entry is not None and self.addresses != (entry,):
                lines.append(f"  This call needs only {entry}.")
            if self.has_allow_list:
                lines.append("  Keep its present entries: the option replaces the variable.")
        if self.scripts:
            options.append("--run-commands")
            lines.append(
                "- Scripts (TOCSIN_RUN_COMMANDS): they can read the database and master key."
            )
        lines += ["Add what you need of this to the server's options:", shlex.join(options)]
        return "".join(f"\n{line}" for line in lines)
