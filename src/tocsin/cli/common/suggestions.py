"""What to suggest for an unknown command or option: its name here, or the correction of a typo."""

from collections.abc import Collection, Iterable
from difflib import get_close_matches

_MIN_SIMILARITY = 0.75
"""One wrong letter in four. With more, unrelated words match, such as "users" and "secrets"."""

_JOB_COMMANDS = {
    "logs": "runs logs JOB",
    "history runs executions": "runs list JOB",
    "ps": "jobs list",
    "start": "jobs resume JOB' or 'tocsin jobs trigger JOB",
    "stop kill abort": "jobs stop JOB",
    "rename mv": "jobs update JOB --name NEW",
}
_RUN_COMMANDS = {"stop kill abort": "runs cancel ID' or 'tocsin jobs stop JOB"}
_COMMANDS = {
    "": _JOB_COMMANDS
    | {
        "plan diff validate": "apply FILE --plan",
        "user users account accounts": "people",
        "check checks heartbeats": "monitors",
        "alert alerts": "incidents",
        "token tokens": "keys",
        "agents workers": "runners",
        "hosts": "sources",
        "tasks crons schedules": "jobs",
    },
    "jobs": _JOB_COMMANDS | {"retry rerun": "jobs repair JOB"},
    "runs": _RUN_COMMANDS,
    "executions": _RUN_COMMANDS,
    "monitors": {
        "logs": "monitors output MONITOR",
        "history": "monitors reports MONITOR",
        "ping": "monitors trigger MONITOR --status succeeded",
        "rename mv": "monitors update MONITOR --name NEW",
        "start": "monitors resume MONITOR",
        "stop": "monitors pause MONITOR' or 'tocsin monitors cancel MONITOR",
    },
    "incidents": {"resolve": "incidents close NUMBER", "mute snooze": "incidents silence NUMBER"},
    "people": {"create": "people invite EMAIL"},
    "keys": {"delete": "keys revoke NAME"},
}
"""For each group, the words that other tools use, and the command that does the same here."""

_OPTIONS = {
    "-o --output --format": "--json",
    "--schedule": "--cron",
    "--interval --period": "--every",
    "--uri": "--url",
    "--data --message-body": "--body",
    "--http-method": "--method",
    "--retries --retry --max-retries --attempts": "--max-attempts",
    "--grace-period --grace-time": "--grace",
    "--depends-on": "--after",
    "--rename --new-name": "--name",
    "--diff": "--dry-run",
}


def find_command_hint(group: str, word: str) -> str | None:
    """Return the command for another tool's word. The group of the top level is empty."""
    hints = _COMMANDS.get(group, {})
    return next((hint for words, hint in hints.items() if word in words.split()), None)


def suggest_option(name: str, option_names: Collection[str]) -> str | None:
    """Return the option that was probably meant, or ``None``."""
    for words, option in _OPTIONS.items():
        if name in words.split() and option in option_names:
            return option
    by_word = {option.lstrip("-"): option for option in option_names}
    return by_word.get(find_similar(name.lstrip("-"), by_word) or "")


def find_similar(word: str, names: Iterable[str]) -> str | None:
    """Return the name of which a word is a misspelling, or the only name that it begins."""
    names = list(names)
    longer = [name for name in names if name.startswith(word)]
    found = get_close_matches(word, names, n=1, cutoff=_MIN_SIMILARITY)
    return next(iter(found or (longer if len(longer) == 1 else ())), None)
