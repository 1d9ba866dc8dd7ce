"""The advice that follows the refusal of an address, or of a script on the server.

It names the smallest option that allows what was refused. That option is the last line, so that it
is easy to copy, and so that a message which is cut never shows it without its risk. The web UI
relies on that too. The advice never quotes the server's settings, because viewers and channels
read it.
"""

import shlex

_OPENING = "\nOne restart can allow"

SCRIPT_ADVICE = (
    f"{_OPENING} scripts, which can then read the database and master key. "
    "Add this to the server's options (TOCSIN_RUN_COMMANDS):\n--run-commands"
)


def advise_on_address(entry: str, *, has_allow_list: bool) -> str:
    """Return the lines after the refusal of a call that needs this entry of the allow list."""
    how = "Add this to the server's options (TOCSIN_EGRESS_ALLOW)"
    if has_allow_list:  # The option would replace the variable.
        how = "Add it to the present entries of TOCSIN_EGRESS_ALLOW, or else of this option"
    option = shlex.join(["--egress-allow", entry])
    return f"{_OPENING} this address, which any job can then call. {how}:\n{option}"


def without_advice(error: str) -> str:
    """Return only the refusal, for a place that has one line."""
    return error.partition(_OPENING)[0]
