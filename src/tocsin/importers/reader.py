"""Call the reader of a file's format."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from tocsin.importers.commands.crontab import read_crontab_commands
from tocsin.importers.commands.systemd import read_timers
from tocsin.importers.detection import (
    Format,
    detect_document_format,
    detect_text_format,
    is_cronicle_export,
    list_document_formats,
)
from tocsin.importers.discovery.crontab import Crontab, make_crontab
from tocsin.importers.discovery.user_column import Certainty
from tocsin.importers.errors import InvalidFile, MissingBase, UnclearUserColumn
from tocsin.importers.formats.app_engine import read_app_engine
from tocsin.importers.formats.cloud_scheduler import read_cloud_scheduler
from tocsin.importers.formats.cronicle.export import parse_export
from tocsin.importers.formats.cronicle.reader import read_cronicle
from tocsin.importers.formats.crontab import read_crontab
from tocsin.importers.formats.dkron import read_dkron
from tocsin.importers.formats.eventbridge import read_eventbridge
from tocsin.importers.formats.github_actions import read_github_actions
from tocsin.importers.formats.healthchecks import read_healthchecks
from tocsin.importers.formats.kubernetes import read_kubernetes
from tocsin.importers.formats.terraform import read_terraform, read_terraform_json
from tocsin.importers.formats.vercel import read_vercel
from tocsin.importers.options import ImportOptions
from tocsin.importers.results import ImportCollector

_READERS: Mapping[Format, Callable[[list[Any], ImportCollector], None]] = {
    Format.KUBERNETES: read_kubernetes,
    Format.GITHUB_ACTIONS: read_github_actions,
    Format.APP_ENGINE: read_app_engine,
    Format.VERCEL: read_vercel,
    Format.DKRON: read_dkron,
    Format.CLOUD_SCHEDULER: read_cloud_scheduler,
    Format.EVENTBRIDGE: read_eventbridge,
    Format.HEALTHCHECKS: read_healthchecks,
    Format.TERRAFORM: read_terraform_json,
}
_WITHOUT_HOST = {Format.VERCEL, Format.APP_ENGINE}


def import_file(
    text: str,
    kind: Format | None,
    options: ImportOptions,
    *,
    path: str,
    parse: Callable[[str], list[Any]],
) -> tuple[Format, ImportCollector]:
    """Import a file's schedules, detecting its format if ``kind`` is ``None``.

    ``parse`` returns the JSON or YAML documents of a text. Raises ``InvalidFile`` if the file is
    empty, malformed, too large or of an unsupported format.
    """
    if not text.strip():
        raise InvalidFile("the file is empty")
    try:
        kind, read = _choose_reader(text, kind, options, path, parse)
        read(collector := ImportCollector(options))
        if contested := collector.secrets.find_contested():
            read(collector := ImportCollector(options, contested))
        collector.assign_names()
    except RecursionError:
        raise InvalidFile("it is nested too deeply") from None
    except MemoryError:
        raise InvalidFile("it does not fit in memory", hint="Import it in parts.") from None
    except UnicodeEncodeError:
        raise InvalidFile("it contains an escape that is not a Unicode character") from None
    if not (kind is Format.CRONTAB and options.commands):  # There, each is a variable.
        collector.warnings[:0] = [
            f"--set {name} has no effect: the file does not mention it"
            for name in options.variables
            if name.rpartition(".")[2] not in text
            and not name.endswith(".name")
            and (kind, name) != (Format.SYSTEMD, "instance")
        ]
    return kind, collector


def _choose_reader(
    text: str,
    kind: Format | None,
    options: ImportOptions,
    path: str,
    parse: Callable[[str], list[Any]],
) -> tuple[Format, Callable[[ImportCollector], None]]:
    kind = kind or detect_text_format(text)
    if kind is Format.CRONICLE:
        return kind, partial(read_cronicle, parse_export(text))
    if is_cronicle_export(text):  # Other readers quote bad lines, and these have keys.
        raise InvalidFile(f"it is Cronicle's export, not {kind}", hint="Omit the format.")
    if kind is Format.CRONTAB:
        read = read_crontab_commands if options.commands else read_crontab
        return kind, partial(read, _make_clear_crontab(text, path, options))
    if kind is Format.SYSTEMD:
        if not options.commands:
            raise InvalidFile(
                "it is a systemd unit",
                hint="To run it on a runner, pass --runner-file FILE. To monitor it, run: "
                "tocsin discover NAME.timer",
            )
        return kind, partial(read_timers, text)
    if kind is Format.TERRAFORM and not text.lstrip().startswith("{"):
        return kind, partial(read_terraform, text)
    documents = parse(text)
    kind = kind or detect_document_format(documents)
    _check_structure(documents, kind)
    if kind in _WITHOUT_HOST and options.base is None:
        raise MissingBase(
            "it has paths without a host", hint="Pass --base https://shop.example.com"
        )
    return kind, partial(_read_documents, kind, documents)


def _read_documents(kind: Format, documents: list[Any], collector: ImportCollector) -> None:
    """Read the documents of one format. Its reader would ignore those of another in silence."""
    own = []
    for number, document in enumerate(documents, 1):
        formats = list_document_formats([document])
        if formats and kind not in formats and len(documents) > 1:
            reason = f"its format is {formats[0]}, not {kind}; import it separately"
            collector.skip(f"document {number}", reason)
        else:
            own.append(document)
    _READERS[kind](own, collector)


def _make_clear_crontab(text: str, path: str, options: ImportOptions) -> Crontab:
    table = make_crontab(text, path, user_column=options.user_column, is_local=options.is_local)
    if table.user_column_certainty is Certainty.UNCLEAR:
        raise UnclearUserColumn(
            "it is unclear whether the word after each schedule is a user or the command",
            hint="Pass --user-column if it is a user, as in /etc/crontab and /etc/cron.d, or "
            "--no-user-column if it is the command, as in the output of 'crontab -l'.",
        )
    return table


def _check_structure(documents: list[Any], kind: Format) -> None:
    """Raise ``InvalidFile`` if a document's top-level structure does not match the format."""
    lists = {Format.DKRON, Format.CLOUD_SCHEDULER, Format.EVENTBRIDGE, Format.HEALTHCHECKS}
    key = {Format.VERCEL: "crons", Format.APP_ENGINE: "cron"}.get(kind)
    for document in documents:
        valid = isinstance(document, dict) or (kind in lists and isinstance(document, list))
        if not valid or (key and not isinstance(document.get(key, []), list)):
            raise InvalidFile("it is not a mapping" + (f" with a list `{key}`" if key else ""))
