"""Something that goes down, and who is to hear of it."""

from dataclasses import dataclass, replace

from tocsin.domain.alerts.case import Case
from tocsin.domain.alerts.incident import Severity, Subject, Trouble
from tocsin.domain.alerts.policy import Rule
from tocsin.domain.alerts.proceed import under
from tocsin.domain.instant import DAY, Millis

ONCE_KEPT: Millis = DAY
"""How long the failure of what happens once stays open."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Fall:
    """A subject that goes down."""

    subject: Subject
    rule: Rule
    severity: Severity
    channels: tuple[str, ...]
    held: bool
    """Whether a silence holds back what is told of it."""
    once: bool
    """Whether it happens once, and so cannot recover by itself."""

    @property
    def counts(self) -> bool:
        """Whether its rule wants it told."""
        rule, subject = self.rule, self.subject
        if rule.troubles and subject.trouble not in rule.troubles:
            return False
        return subject.trouble is not Trouble.FAILED or subject.count >= rule.failures

    def is_told_with(self, case: Case) -> bool:
        """Whether nobody would hear too much, too little or too late, were it part of a case."""
        rule = self.rule
        return (
            case.held is self.held
            and (case.expires_at is not None) is self.once
            and (case.recovered, case.remind) == (rule.recovered, rule.remind)
            and case.escalate_to == rule.escalate_to
            and bool(case.channels) is bool(self.channels)
            and set(self.channels) <= set(case.channels)
        )

    def followed_up(self, case: Case, now: Millis) -> Case:
        """The case with what the rule says about the time to come."""
        expires_at = now + ONCE_KEPT if self.once else None
        return under(replace(case, escalate_from=now, expires_at=expires_at), self.rule)
