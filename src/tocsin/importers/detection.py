"""Detect the format of a file, or say that it is not supported."""

import re
from enum import StrEnum
from typing import Any

from tocsin.importers.errors import InvalidFile
from tocsin.importers.fields import flatten_documents


class Format(StrEnum):
    """The scheduler that a file comes from."""

    CRONTAB = "crontab"
    SYSTEMD = "systemd"
    KUBERNETES = "kubernetes"
    GITHUB_ACTIONS = "github-actions"
    APP_ENGINE = "app-engine"
    VERCEL = "vercel"
    DKRON = "dkron"
    CRONICLE = "cronicle"
    CLOUD_SCHEDULER = "cloud-scheduler"
    EVENTBRIDGE = "eventbridge"
    TERRAFORM = "terraform"
    HEALTHCHECKS = "healthchecks"


_FIELDS = (
    (Format.GITHUB_ACTIONS, "on"),
    (Format.VERCEL, "crons"),
    (Format.APP_ENGINE, "cron"),
    (Format.HEALTHCHECKS, "checks"),
    (Format.HEALTHCHECKS, "ping_url"),
    (Format.DKRON, "executor"),
    (Format.DKRON, "executor_config"),
    (Format.CLOUD_SCHEDULER, "httpTarget"),
    (Format.CLOUD_SCHEDULER, "pubsubTarget"),
    (Format.CLOUD_SCHEDULER, "appEngineHttpTarget"),
    (Format.EVENTBRIDGE, "ScheduleExpression"),
    (Format.EVENTBRIDGE, "Schedules"),
    (Format.EVENTBRIDGE, "Rules"),
    (Format.TERRAFORM, "terraform_version"),
    (Format.KUBERNETES, "apiVersion"),
    (Format.VERCEL, "schedules"),
)
"""Top-level fields that identify a format; the first match wins."""

_FROM_AWS = "Import the deployed schedules: aws events list-rules, or aws scheduler get-schedule"
_AS_CRONTAB = "Write its jobs as crontab lines, and import those."
_UNSUPPORTED_PATTERNS = (
    (
        "CloudFormation",
        r"""^[{ \t]*"?(?:AWSTemplateFormatVersion"?[ \t]*:|Type"?[ \t]*:[ \t"']*AWS::)""",
        _FROM_AWS,
    ),
    ("Serverless Framework", r"^(?:frameworkVersion|functions):", _FROM_AWS),
    ("Wrangler", r"""^\[(?:[\w.-]+\.)?triggers\]|^[{ \t]*"?compatibility_date"?[ \t]*[:=]""", ""),
    ("Ofelia", r"^\[job-(?:exec|run|local|service-run|compose) ", _AS_CRONTAB),
    ("Nomad", r'^job "[^"\n]*"[ \t]*\{', _AS_CRONTAB),
)
"""The name and pattern of formats that people try, with what to do instead."""

_UNSUPPORTED = [
    (name, re.compile(pattern, re.MULTILINE), hint) for name, pattern, hint in _UNSUPPORTED_PATTERNS
]

_TERRAFORM = re.compile(
    r'^[ \t]*(?:(?:resource|variable|module|provider|data)[ \t]+(?:"|\w[\w "-]*\{)'
    r"|(?:locals|terraform)[ \t]*\{)",
    re.MULTILINE,
)
_CRONICLE = re.compile(
    r"\A\ufeff?# Cronicle Data Export v\d|^[ \t\ufeff]*(?:global|users)/[\w/-]+ - \{", re.MULTILINE
)
_SYSTEMD_UNIT = re.compile(r"^\[(?:Timer|Service)\][ \t]*$", re.MULTILINE)
_WORKFLOW = re.compile(r"""^["']?on["']?:""", re.MULTILINE)
_YAML = re.compile(r"^\w+:( |$)", re.MULTILINE)
_CRONTAB = re.compile(
    r"^[ \t]*(@\w+|(?:[\d*][^\s]*[ \t]+){2}[^\s]+[ \t]+[^\s]+[ \t]+[^\s]+)[ \t]+\S", re.MULTILINE
)
_KNOWN_FIELD = re.compile(rf"\b(?:{'|'.join(field for _, field in _FIELDS)})\W{{0,3}}[:\uff1a]")


def is_cronicle_export(text: str) -> bool:
    """Whether a text is all or part of Cronicle's export."""
    return bool(_CRONICLE.search(text))


def detect_text_format(text: str) -> Format | None:
    """Return the format of a text, or ``None`` if it is JSON or YAML of a supported format.

    Raises ``InvalidFile`` for any other text, whose syntax errors would only mislead.
    """
    if is_cronicle_export(text):  # First, because its scripts can look like any other format.
        return Format.CRONICLE
    is_yaml = bool(_YAML.search(text))
    if is_yaml and _WORKFLOW.search(text):
        return None
    is_terraform = _TERRAFORM.search(text)
    is_wrapper = re.search(r"\b(?:apiVersion|terraform_version)\b|^resource ", text, re.MULTILINE)
    for name, pattern, hint in () if is_wrapper else _UNSUPPORTED:
        if pattern.search(text):
            raise InvalidFile(f"its format, {name}, is not supported", hint=hint or None)
    if _SYSTEMD_UNIT.search(text) and not is_yaml and not is_terraform:
        return Format.SYSTEMD
    if not text.lstrip().startswith(("{", "[")):
        if is_terraform:
            return Format.TERRAFORM
        if _CRONTAB.search(text) and not is_yaml:
            return Format.CRONTAB
    if not _KNOWN_FIELD.search(text):
        raise _unsupported_format_error()
    return None


def detect_document_format(documents: list[Any]) -> Format:
    """Return the format of JSON or YAML documents; raise ``InvalidFile`` if it is unsupported."""
    if formats := list_document_formats(documents):
        return formats[0]
    raise _unsupported_format_error()


def list_document_formats(documents: list[Any]) -> list[Format]:
    """Return each format of which JSON or YAML documents have a field, the likeliest first."""
    fields = {
        name
        for document in flatten_documents(documents)
        if isinstance(document, dict)
        for name, value in document.items()
        # Other products, such as Azure Pipelines, have a list of this name.
        if name != "schedules" or isinstance(value, dict)
    }
    return [kind for kind, field in _FIELDS if field in fields]


def _unsupported_format_error() -> InvalidFile:
    return InvalidFile(
        "its format is not supported",
        hint=f"The formats are {', '.join(Format)}. If it is one, name it before the file.",
    )
