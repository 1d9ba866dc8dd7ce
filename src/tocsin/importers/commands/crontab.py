"""Import each line of a crontab as a command job that runs it as cron would."""

import re
from collections.abc import Mapping

from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.importers.discovery.conditions import adapt_shell_conditions
from tocsin.importers.discovery.crontab import DOUBLE_BACKSLASH, Crontab, scan_crontab
from tocsin.importers.discovery.results import Machine, ScheduledCommand
from tocsin.importers.discovery.rewrite import find_monitor_name
from tocsin.importers.errors import InvalidFile, Untranslatable
from tocsin.importers.names import name_from_command, slugify
from tocsin.importers.options import ImportOptions
from tocsin.importers.results import ImportCollector
from tocsin.importers.shell.lists import find_outside_variables
from tocsin.standalone.cron.commands import find_program
from tocsin.standalone.cron.cures import JOB_CURES
from tocsin.standalone.cron.lines import split_cron_stdin
from tocsin.standalone.cron.shells import DEFAULT_SHELL, real_shell

AT_BOOT = "it runs when the machine starts; leave it in cron"

MAX_CROWDED_LINES = 100
MANY_VARIABLES = 100
"""Each command gets a copy of its variables, so only some may have more than these."""

_NOT_VARIABLES = frozenset({"SHELL", "LOGNAME", "CRON_TZ", "RANDOM_DELAY"})
"""Crontab settings that are not exported: they become job fields, or cron ignores them."""
_ALWAYS_SET = frozenset({"HOME", "LOGNAME", "PATH", "SHELL", "USER"})
_READS_VARIABLES = re.compile(
    r"""(?<![^\s;&|("'])(?:\.|source|eval|export) |sh (?:-[a-z]*[li]|--login)"""
)
STOPS_HOST = re.compile(r"(?<![\w.-])(?:reboot|shutdown|poweroff|halt)(?![\w./-])")
_PAM_FILES = "/etc/environment and /etc/default/locale"


def read_crontab_commands(table: Crontab, collector: ImportCollector) -> None:
    """Import the lines of a crontab as command jobs."""
    collector.field_names = {"schedule": "its schedule"}
    options = collector.options
    machine = Machine(host="", zone=options.zone, program="", server=None, now=options.now)
    source = scan_crontab(table, None, machine)
    if sum(len(line.settings) > MANY_VARIABLES for line in source.found) > MAX_CROWDED_LINES:
        raise InvalidFile(
            f"a crontab may have at most {MAX_CROWDED_LINES} commands with over {MANY_VARIABLES} "
            "variables; split it"
        )
    collector.warnings += source.warnings
    for line in source.found:
        with collector.skip_on_error(line.location):
            _add_job(line, table, collector)
    for skipped in source.skipped:
        collector.skip(skipped.location, skipped.reason)


def _add_job(line: ScheduledCommand, table: Crontab, collector: ImportCollector) -> None:
    if line.schedule is None:
        raise Untranslatable(AT_BOOT)
    options = collector.options
    shell = real_shell(line.settings.get("SHELL", "")) or None
    command, warnings = adapt_shell_conditions(line.command, shell or DEFAULT_SHELL, JOB_CURES)
    script, standard_input = split_cron_stdin(command)
    script = script.replace("\\%", "%")
    if not script.rstrip(" \t").endswith("\\"):
        script = script.rstrip(" \t")  # An editor that trims blanks must not rename the job.
    user = line.user or options.user or options.current_user
    environment, environment_comment = _build_environment(line.settings, options)
    comments = [line.comment, *warnings, environment_comment]
    pause_reasons = [table.ignored_because, DOUBLE_BACKSLASH if "\\\\" in script else ""]
    if padded := [name for name, value in line.settings.items() if value != value.strip()]:
        pause_reasons.append(
            f"Debian's cron trims the quoted blanks in {', '.join(padded)} and cronie keeps them; "
            "they were kept"
        )
    if _is_this_host(options) and user in options.cron_session.expired_users:
        pause_reasons.append(f"cron does not run it: the account {user} has expired")
    known = {*environment, *_ALWAYS_SET}
    if unset := [name for name in find_outside_variables(script) if name not in known]:
        problem = f"the crontab does not set {', '.join(unset)}"
        if "BASH_ENV" in environment or _READS_VARIABLES.search(script):
            comments.append(f"{problem}; check that the files which it reads do")
        else:
            advice = " ".join(f"--set {name}=VALUE" for name in unset)
            pause_reasons.append(f"{problem}; pass {advice}")
    if mask_credentials(script) != script:
        comments.append(
            "if the script holds a password, move it to env and list it in secret_env; otherwise "
            "every viewer can read it when the command prints it"
        )
    if standard_input:
        comments.append("as in cron, the text after the first % is the command's standard input")
    channels, mail_comment = _choose_channels(environment.get("MAILTO"), options)
    comments.append(mail_comment)
    if mail_comment and "MAILTO" in environment:
        collector.warnings.append(mail_comment)
    if not line.user and not options.user:
        comments.append(f"it runs as {user}; pass --user if this is another user's crontab")
    stops_host = STOPS_HOST.search(script)
    comments.append(
        "it may stop the host, so it does not catch up after an outage; a run that the stop cuts "
        "short is a failure"
        if stops_host
        else "unlike in cron, the newest run that an outage of Tocsin or this host prevented "
        "starts late; to skip it, set the misfire policy to skip and shorten start_timeout"
    )
    name, program = name_from_command(line.command), find_program(script)
    if (
        options.pam is not None
        and program not in {"curl", "wget", "command"}
        and program not in name
    ):
        name = program
    collector.add_command_job(
        line.location,
        find_monitor_name(script) or name,
        {
            "script": script,
            "shell": shell,
            "user": user,
            "env": environment,
            "stdin": _decode_standard_input(standard_input[1:]),
            "keep_background": True,
        },
        *comments,
        cron=line.schedule["cron"],
        pause_reason="; ".join(filter(None, pause_reasons)),
        schedule=dict(line.schedule),
        target={"start_timeout": "30s" if stops_host else None},
        retry={"max_attempts": 1},
        misfire={"policy": "skip"} if stops_host else None,
        notify_output=channels,
    )


def _choose_channels(recipients: str | None, options: ImportOptions) -> tuple[list[str], str]:
    """Return the channels that get a line's output in place of ``MAILTO``, and a note."""
    if recipients == "":
        return [], ""
    if options.notify_output:
        return list(options.notify_output), ""
    # A channel that does not exist would make the server refuse the job.
    mailed = f"mailed to {recipients}" if recipients else "mailed"
    return [], f"output is stored instead of {mailed}; to send it, pass --notify-output CHANNEL"


def _is_this_host(options: ImportOptions) -> bool:
    return not options.runner or slugify(options.hostname) in options.runner


def _build_environment(
    settings: Mapping[str, str], options: ImportOptions
) -> tuple[dict[str, str], str]:
    """Return the variables of a crontab line, and a note about those that cron gets from PAM."""
    own = {**settings, **options.variables}
    inherited = {
        name: value
        for name, value in options.cron_session.environment.items()
        if name not in own and name not in {"HOME", "LOGNAME", "SHELL"}
    }
    if _is_this_host(options):
        comment = f"copied from {_PAM_FILES}: {', '.join(inherited)}" if inherited else ""
    else:
        inherited = {}
        comment = (
            f"cron also sets the variables in its host's {_PAM_FILES}, such as LANG and "
            "https_proxy; pass them with --set, or import on that host without --runner"
        )
    variables = inherited | own
    return {name: value for name, value in variables.items() if name not in _NOT_VARIABLES}, comment


def _decode_standard_input(text: str) -> str:
    """Decode a cron command's standard input, in which an unescaped ``%`` is a line break."""
    text = re.sub(r"\\%|%", lambda found: "\n" if found[0] == "%" else "%", text)
    return f"{text}\n" if re.search(r"[^\n\\]\\*\Z", text) else text
