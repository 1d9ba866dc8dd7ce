"""Validation of alert rules and silences."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple, override

from tocsin.domain.alerts.incident import AlertType, Severity, SubjectKind
from tocsin.domain.alerts.policy.codec import (
    rule_from_json,
    rule_to_json,
    scope_from_json,
    silence_definition,
    silence_from_json,
    silence_to_json,
)
from tocsin.domain.alerts.policy.hidden_rules import find_hidden_parts, find_hiding_rules
from tocsin.domain.alerts.policy.routing import AlertPolicy, RoutableChannel
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis
from tocsin.domain.resources.references import Reference, calendar_references
from tocsin.domain.schedule import Schedule, parse_schedule, schedule_from_json
from tocsin.domain.wording.rules import describe_detours, describe_hidden_part
from tocsin.pacing import cooperatively
from tocsin.services.alerts.schemas import (
    RuleIn,
    ScopeIn,
    SilenceIn,
)
from tocsin.services.calendars.lookup import with_calendar
from tocsin.services.common.documents import (
    READ_ONLY,
    ConfigurationStore,
    DocumentContent,
    DocumentService,
)
from tocsin.services.common.durations import read_duration, read_optional_duration
from tocsin.services.common.instants import read_instant
from tocsin.services.common.validation import add_problem, validate_input
from tocsin.store.port.documents import Document, DocumentKind

WEEK: Millis = 7 * DAY

MAX_WARNINGS = 5
_NEVER_APPLIES = "never applies, because the earlier rule {!r} matches all that it selects"


class RuleEffect(NamedTuple):
    """What a rule does with the present channels and the rules before it."""

    error: str | None
    """Why it does not do what it says at all."""
    notifies: tuple[str, ...]
    escalates_to: tuple[str, ...]
    notes: list[str]
    """Where that differs from what its fields suggest."""


class RuleService(DocumentService):
    """Validates and stores alert rules."""

    kind = DocumentKind.RULE

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        effects = set(RuleEffect._fields) - READ_ONLY
        if isinstance(data, dict) and effects <= data.keys():  # It sends back what it has read.
            data = {key: value for key, value in data.items() if key not in effects}
        fields = validate_input(RuleIn, data, READ_ONLY | effects)
        problems: list[FieldProblem] = []

        escalate, channels = fields.get("escalate"), fields.get("channels")
        severity = fields.get("severity")
        rule = Rule(
            name=name,
            scope=read_selector(fields.get("when")),
            alert_types=tuple(AlertType(word) for word in dict.fromkeys(fields.get("on") or ())),
            failures=fields.get("failures") or 1,
            late=read_optional_duration(fields, "late", SECOND, WEEK, problems),
            longest=read_optional_duration(fields, "longest_run", SECOND, WEEK, problems),
            skipped_percent=fields.get("skipped_percent"),
            failed_percent=fields.get("failed_percent"),
            severity=None if severity is None else Severity(severity),
            channels=None if channels is None else tuple(dict.fromkeys(channels)),
            recovered=fields.get("recovered") is not False,
            remind=read_optional_duration(fields, "remind", 5 * MINUTE, WEEK, problems),
            escalate_after=None
            if escalate is None
            else read_duration(escalate["after"], "escalate.after", 0, WEEK, problems),
            escalate_to=() if escalate is None else tuple(dict.fromkeys(escalate["channels"])),
            pause_after=fields.get("pause_after"),
            position=fields.get("position") or 0,
        )
        existing = await self._store.list_documents(self._scope.namespace, DocumentKind.CHANNEL)
        stored = [channel.name for channel in existing]
        enabled, known = fields.get("enabled") is not False, set(stored)
        if before and (before.data["position"], before.enabled) != (rule.position, enabled):
            # A rule whose channel was deleted can still be moved or disabled.
            known.update(used.name for used in self.references(before))
        for field, names in (("channels", rule.channels), ("escalate.channels", rule.escalate_to)):
            for unknown in (name for name in names or () if name not in known):
                message = (
                    f"there is no channel {unknown!r}; available: {', '.join(stored) or 'none yet'}"
                )
                add_problem(problems, field, message, "unknown_channel")
        if problems:
            raise InvalidInput(problems)
        return DocumentContent(data=rule_to_json(rule), enabled=enabled)

    @override
    def references(self, document: Document) -> Iterable[Reference]:
        rule = rule_from_json(document.name, document.data)
        for field, names in (("channels", rule.channels), ("escalate.channels", rule.escalate_to)):
            yield from (Reference(field, DocumentKind.CHANNEL, name) for name in names or ())

    @override
    async def warn_of_effects(self, before: Document | None, after: Document) -> Sequence[str]:
        return await self.warn_of_hidden({after.name})

    async def warn_of_hidden(self, saved: Collection[str]) -> list[str]:
        """Name the saved rules that are partly or wholly hidden, and those they hide wholly."""
        rules = await self.list()
        hidden = await _find_hidden(rules)
        warnings = [
            f"the rule {name} {_NEVER_APPLIES.format(earlier)}"
            for name, earlier in hidden.items()
            if name in saved or earlier in saved
        ]
        parts = await _describe_hidden_parts(rules, set(saved) - hidden.keys())
        warnings += (f"the rule {name} {part}" for name in parts for part in parts[name])
        return warnings[:MAX_WARNINGS]

    async def list_naming(self, names: Collection[str]) -> list[str]:
        """List the rules and silences that select by one of some names, as in ``rule db``."""
        kinds = DocumentKind.RULE, DocumentKind.SILENCE
        return [
            f"{found.kind} {found.name}"
            for found in await self._store.list_documents(self._scope.namespace, *kinds)
            if isinstance(when := found.data.get("when"), dict)
            and any(name in names for name in scope_from_json(when).names)
        ]

    async def find_effects(
        self, namespace: str, documents: Sequence[Document]
    ) -> dict[str, RuleEffect]:
        """Return, by name, what some rules of a namespace really do."""
        channels = tuple(
            RoutableChannel(
                name=found.name, default=bool(found.data.get("default")), enabled=found.enabled
            )
            for found in await self._store.list_documents(namespace, DocumentKind.CHANNEL)
        )
        policy = AlertPolicy(channels=channels)
        rules = await self._store.list_documents(namespace, self.kind)
        hiding, existing = await _find_hidden(rules), {channel.name for channel in channels}
        wanted = {document.name for document in documents} - hiding.keys()
        parts, effects = await _describe_hidden_parts(rules, wanted), {}
        async for document in cooperatively(documents):
            rule = rule_from_json(document.name, document.data)
            hidden = (f"it {part}" for part in parts.get(rule.name, ()))
            gone = [used.name for used in self.references(document) if used.name not in existing]
            error = f"the channel {gone[-1]!r} no longer exists" if gone else None
            if earlier := hiding.get(rule.name):
                error = f"it {_NEVER_APPLIES.format(earlier)}"
            effects[rule.name] = RuleEffect(
                error=error,
                notifies=policy.resolve_channels(rule.channels),
                escalates_to=policy.resolve_channels(rule.escalate_to),
                notes=[*hidden, *describe_detours(rule, policy)],
            )
        return effects


def _read_enabled(documents: Sequence[Document]) -> list[Rule]:
    return [rule_from_json(found.name, found.data) for found in documents if found.enabled]


async def _describe_hidden_parts(
    documents: Sequence[Document], wanted: Collection[str]
) -> dict[str, list[str]]:
    found = cooperatively(find_hidden_parts(_read_enabled(documents), wanted))
    return {rule.name: list(map(describe_hidden_part, parts)) async for rule, parts in found}


async def _find_hidden(documents: Sequence[Document]) -> dict[str, str]:
    """Return the name of the rule that hides each hidden one."""
    pairs = cooperatively(find_hiding_rules(_read_enabled(documents)))
    return {rule.name: earlier.name async for rule, earlier in pairs if earlier}


class SilenceService[StoreT: ConfigurationStore = ConfigurationStore](DocumentService[StoreT]):
    """Validates and stores silences."""

    kind = DocumentKind.SILENCE

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(SilenceIn, data, READ_ONLY)
        problems: list[FieldProblem] = []
        starts_at, ends_at = (
            None if (value := fields.get(field)) is None else read_instant(value, field, problems)
            for field in ("starts_at", "ends_at")
        )
        recurring = self._read_recurrence(fields.get("recurring"), before, problems)
        duration = read_optional_duration(fields, "duration", MINUTE, WEEK, problems)
        if starts_at is not None and ends_at is not None and ends_at <= starts_at:
            add_problem(problems, "ends_at", "must be after starts_at")
        if recurring is not None and duration is None and not problems:
            message = "is required for a recurring silence"
            add_problem(problems, "duration", message, "required")
        if fields.get("recurring") is None and duration is not None:
            message = "requires recurring; use ends_at for a one-time silence"
            add_problem(problems, "duration", message)
        if problems:
            raise InvalidInput(problems)
        if recurring is not None:
            namespace, now = self._scope.namespace, self._now()
            recurring = await with_calendar(self._store, namespace, recurring, now, "recurring")
        passes = fields.get("passes")
        silence = Silence(
            name=name,
            scope=read_selector(fields.get("when")),
            starts_at=starts_at,
            ends_at=ends_at,
            recurring=recurring,
            duration=duration or 0,
            passes=None if passes is None else Severity(passes),
            reason=fields.get("reason") or "",
        )
        return DocumentContent(
            data=silence_to_json(
                replace(silence, is_quick_silence=self._is_quick(silence, before))
            ),
            enabled=fields.get("enabled") is not False,
        )

    @override
    def definition(self, document: Document) -> dict[str, Any]:
        fields = silence_definition(silence_from_json(document.name, document.data))
        return {"enabled": document.enabled, **fields}

    @override
    def references(self, document: Document) -> Iterable[Reference]:
        recurring = silence_from_json(document.name, document.data).recurring
        return calendar_references(recurring, "recurring")

    def _is_quick(self, silence: Silence, before: Document | None) -> bool:
        # A quick silence that an editor changes becomes an ordinary one.
        as_quick = silence_to_json(replace(silence, is_quick_silence=True))
        return before is not None and before.data == as_quick

    def _read_recurrence(
        self,
        fields: dict[str, object] | None,
        before: Document | None,
        problems: list[FieldProblem],
    ) -> Schedule | None:
        if fields is None:
            return None
        stored = None if before is None else before.data.get("recurring")
        previous = schedule_from_json(stored) if isinstance(stored, dict) else None
        try:
            schedule = parse_schedule(fields, now=self._now(), previous=previous)
        except InvalidInput as error:
            problems.extend(error.with_prefix("recurring").problems)
            return None
        if schedule.is_once:
            message = "does not recur; give starts_at and ends_at instead"
            add_problem(problems, "recurring.at", message)
            return None
        return schedule


def read_selector(fields: ScopeIn | None) -> SubjectSelector:
    """Convert a request's ``when`` field to a job and monitor filter; ``None`` matches all."""
    if fields is None:
        return SubjectSelector()
    return SubjectSelector(
        kinds=tuple(SubjectKind(word) for word in dict.fromkeys(fields.get("kinds") or ())),
        names=tuple(dict.fromkeys(fields.get("names") or ())),
        tags=tuple(dict.fromkeys(fields.get("tags") or ())),
    )
