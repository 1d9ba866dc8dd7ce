"""Convert a crontab for ``tocsin runner adopt``, whose host has no importers."""

from dataclasses import dataclass, replace

from tocsin.domain.instant import HOUR
from tocsin.domain.schedule.kinds import Cron
from tocsin.importers.commands.crontab import AT_BOOT, STOPS_HOST, read_crontab_commands
from tocsin.importers.commands.runner_file import CommandTable, append_commands
from tocsin.importers.discovery.crontab import Crontab
from tocsin.importers.entries import ImportedEntry, move_job_into_command
from tocsin.importers.errors import InvalidFile, SkippedEntry
from tocsin.importers.options import ImportOptions
from tocsin.importers.results import PAUSED_BECAUSE, ImportCollector
from tocsin.standalone.adopt.command_files import STAGED_START
from tocsin.standalone.cron.statuses import analyze
from tocsin.standalone.runner.config import MAX_COMMANDS


@dataclass(frozen=True, kw_only=True, slots=True)
class ConvertedLine:
    """A line of a crontab as a command of a runner, or the reason why it stays in cron, or both."""

    number: int
    command: str = ""
    table: str = ""
    obstacle: str = ""


def convert_crontab(text: str, options: ImportOptions, *, cronie: bool) -> list[ConvertedLine]:
    """Convert the crontab of ``options.user``, or a system crontab; raise ``InvalidFile``."""
    if sum(line.lstrip()[:1] not in {"", "#"} for line in text.split("\n")) > MAX_COMMANDS:
        raise InvalidFile(f"has over {MAX_COMMANDS:,} lines, which is the limit of a runner")
    collector = ImportCollector(options)
    crontab = Crontab(title="", edit="", text=text, has_user_column=not options.user)
    read_crontab_commands(crontab, collector)
    collector.assign_names()
    lines = [_convert_entry(entry, options, cronie=cronie) for entry in collector.entries]
    # The crontab program checks a user's file, but nothing checks a system crontab.
    invalid = [line.number for line in lines if not line.command and line.obstacle != AT_BOOT]
    if invalid and not options.user:
        reason = f"cron may ignore the whole file because of line {min(invalid)}; correct that"
        lines = [replace(line, obstacle=line.obstacle or reason) for line in lines]
    return sorted(lines, key=lambda line: line.number)


def _convert_entry(
    entry: ImportedEntry | SkippedEntry, options: ImportOptions, *, cronie: bool
) -> ConvertedLine:
    number = int(entry.location.removeprefix("line "))
    if isinstance(entry, SkippedEntry):
        return ConvertedLine(number=number, obstacle=entry.reason)
    assert entry.command is not None  # noqa: S101  # every imported line has one
    job = {key: value for key, value in entry.definition.items() if key != "status"}
    if not cronie:  # Other crons ignore CRON_TZ and RANDOM_DELAY.
        job["schedule"] = {"cron": job["schedule"]["cron"], "timezone": options.zone}
    job["schedule"] = job["schedule"] | {"starts_at": STAGED_START}
    name = job["target"]["command"]
    table = move_job_into_command(replace(entry, definition=job), replace(entry.command, cron=""))
    if options.pam is not None:
        table = _imitate_cron(table, job["schedule"]["cron"], options)
    paused = next((text for text in entry.comments if text.startswith(PAUSED_BECAUSE)), "")
    return ConvertedLine(
        number=number,
        command=name,
        table=append_commands("", {name: table}, {}),
        obstacle=paused.removeprefix(PAUSED_BECAUSE),
    )


def _choose_grace(script: str, cron: str) -> str:
    """Return how late a line may start.

    Five minutes outlast a restart of Tocsin, and keep a 04:00 "stop" apart from a 04:30 "start".
    They would start several runs of a frequent line at once, and reboot a host that has just come
    back.
    """
    is_rare = (Cron(expression=cron).shortest_gap() or 0) >= HOUR
    return "5m" if is_rare and not STOPS_HOST.search(script) else "30s"


def _imitate_cron(table: CommandTable, cron: str, options: ImportOptions) -> CommandTable:
    """Give a command cron's session and mail, and a short grace. The host shows what differs."""
    grace = _choose_grace(table.settings["script"], cron)
    env = table.settings.get("env", {})
    from_pam = {**options.cron_session.environment, "PATH": None} if options.pam else {}
    settings = {
        **table.settings,
        "env": {name: value for name, value in env.items() if from_pam.get(name) != value},
        "pam": options.pam,
        "mail_to": env.get("MAILTO", "" if options.notify_output else table.settings["user"]),
        "misfire": {"policy": "skip", "grace": grace},
        "start_timeout": grace,
    }
    if analyze(table.settings["script"]).skips_if_locked:
        settings["overlap"] = "skip"
    return CommandTable(settings={key: value for key, value in settings.items() if value})
