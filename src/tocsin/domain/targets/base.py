"""The interface that each target kind implements."""

from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from hashlib import blake2b
from typing import Any, ClassVar, Self

import msgspec

from tocsin.domain.access.permissions import Action
from tocsin.domain.calls.aws import equivalent_status
from tocsin.domain.calls.placeholders import SINCE_NAMES, TIME_NAMES, find_templates
from tocsin.domain.credentials.model import CredentialUse
from tocsin.domain.deferred.settings import Deferral
from tocsin.domain.executions.keywords import Keywords
from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.domain.secrets.references import find_secret_refs
from tocsin.domain.targets.description import AttemptDescription, one_line_cause
from tocsin.domain.value import Value

LANES = 1024
"""The number of concurrency groups (lanes). A hanging target blocks only its own group."""

_WORK_FIELDS = frozenset(
    {"path", "body", "body_text", "body_base64", "arguments", "args", "stdin"}
    | {"exchange", "routing_key"}
)
"""The JSON fields that say, beside the kind's own, what is to be done."""

_LARGE = 16_384
_last_costly: tuple[object, bool] = None, False
"""The last costly target and its ``uses_since``, which a claim reads for each of a job's runs."""


def _pack(target: Target) -> bytes | None:
    try:
        return msgspec.msgpack.encode(target)
    except TypeError, ValueError, OverflowError:
        return None


class Target(Value, frozen=True, gc=False):
    """Base class for the action that a job performs, such as an HTTP request.

    Subclasses must implement ``to_json`` and ``from_json``.
    """

    kind: ClassVar[str]
    """The JSON field that identifies the kind. No other kind may have a field of this name."""
    required_action: ClassVar[Action | None] = None
    """The permission that managing such jobs needs, in addition to ``define``."""
    accepts_input: ClassVar[bool] = True
    """Whether a trigger may pass a body."""
    supports_trial: ClassVar[bool] = True
    """Whether a node can make a test call before the job is saved."""
    has_output: ClassVar[bool] = True
    """Whether a run has a response or output, in which numbers can be found."""
    template_fields: ClassVar[tuple[str, ...]] = ()
    """The JSON fields whose strings may contain placeholders."""

    def to_json(self) -> dict[str, Any]:
        """Encode the target for the store and the API, with the ``kind`` field first."""
        raise NotImplementedError

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        """Decode the output of ``to_json``, without validation."""
        raise NotImplementedError

    @property
    def work(self) -> dict[str, Any]:
        """What it calls or runs, and with which input, without any policy such as the timeout."""
        fields = self.to_json().items()
        return {name: value for name, value in fields if name == self.kind or name in _WORK_FIELDS}

    @property
    def search_text(self) -> str:
        """The text that a job search matches."""
        return str(next(iter(self.to_json().values())))

    @property
    def required_capability(self) -> str | None:
        """The feature that a node must support to run this target; ``None`` if every node can."""
        return self.kind

    @property
    def concurrency_key(self) -> str | None:
        """The key of the concurrency limit that the target shares; ``None`` if it needs none."""
        return self.required_capability

    @property
    def host(self) -> str | None:
        """The remote host, used to group failures into incidents and to detect bursts of calls."""
        return None

    @property
    def label(self) -> str:
        """What the target calls or runs, for alerts. It has no credentials, and may be empty."""
        return ""

    @property
    def command_line(self) -> str | None:
        """The program and arguments that it runs on a host, if any. They may hold credentials."""
        return None

    def describe(self, attempt: Attempt, output: str = "") -> AttemptDescription:
        """Describe an attempt; ``output`` is the end of what its worker wrote, if it has one.

        The job may have had another kind of target when the attempt was made.
        """
        status, kind, error = attempt.http_status, attempt.error_kind, attempt.error or ""
        body = attempt.response.excerpt if attempt.response else ""
        if not (output or body) and "\n" in error.strip():
            output = error
        key = None if kind is None else kind.value
        if key == "http_status":
            key = "5xx" if (status or 0) >= 500 else str(status)
        return AttemptDescription(
            kind=self.kind,
            host=self.host or attempt.node,
            started_at=attempt.started_at if attempt.started else None,
            result=None if status is None else f"HTTP {status}",
            cause=one_line_cause(error),
            output=output or body,
            output_is_end=bool(output),
            grouping_key=key,
        )

    @property
    def interleaves_output(self) -> bool:
        """Whether several hosts write to the output, so that ``describe`` needs all of it."""
        return False

    def secret_refs(self) -> Iterator[tuple[str, str]]:
        """Yield the field path and the secret's name for each reference to a secret."""
        for name, value in self.to_json().items():
            yield from find_secret_refs(f"target.{name}", value)

    def placeholders(self) -> Iterator[tuple[str, str]]:
        """Yield the field path and the name of each placeholder."""
        data = self.to_json()
        for field in self.template_fields:
            for template in find_templates(data.get(field)):
                yield from ((f"target.{field}", name) for name in template.names)

    def may_mention(self, word: str) -> bool:
        """Quickly rule out a target in which a word does not occur."""
        packed = _pack(self)
        return packed is None or word.encode() in packed

    @property
    def sends_time(self) -> bool:
        """Whether the target has ``{{ fire_time }}`` in any form, so that each call differs."""
        return self.may_mention("fire_time") and any(
            name in TIME_NAMES for _, name in self.placeholders()
        )

    @property
    def uses_since(self) -> bool:
        """Whether the target has ``{{ since }}``, so that its runs have windows."""
        global _last_costly  # noqa: PLW0603  # a target has no room for a cache
        last, found = _last_costly
        if last is self:
            return found
        packed = _pack(self)
        searches = packed is None or b"since" in packed
        found = searches and any(name in SINCE_NAMES for _, name in self.placeholders())
        if searches or len(packed or b"") > _LARGE:
            _last_costly = self, found
        return found

    @property
    def runs_alone(self) -> bool:
        """Whether its runs must not overlap, whatever the job's policy says.

        Concurrent windows would be nested, and two rolling runs would take twice the hosts.
        """
        return self.uses_since

    def credential_use(self) -> CredentialUse | None:
        """Return the stored credential that the target uses, if any; not all nodes support this."""
        return None

    @classmethod
    def redact(cls, data: Mapping[str, Any]) -> dict[str, Any]:
        """Mask likely credentials in the output of ``to_json``, for the audit log."""
        return {name: mask_sensitive(value, name) for name, value in data.items()}

    @property
    def redacts_by_name_only(self) -> bool:
        """Whether only fields with sensitive names need masking, so ``redact`` may be skipped."""
        return False

    def is_retryable(self, attempt: Attempt, policy: RetryPolicy) -> bool:
        """Whether a failed attempt is retried, provided that attempts remain."""
        is_unsent_timeout = attempt.error_kind is ErrorKind.TIMEOUT and not attempt.sent
        if is_unsent_timeout and policy.retries(ErrorKind.CONNECTION, None):
            return True  # A host that drops packets is as unreachable as one that refuses them.
        if attempt.error_kind is ErrorKind.HTTP_STATUS and attempt.details:
            status = equivalent_status(str(attempt.details.get("error_code")))
            if status is not None and policy.retries(ErrorKind.HTTP_STATUS, status):
                return True
        return policy.retries(str(attempt.error_kind), attempt.http_status)

    @classmethod
    def describe_retries(cls, data: Mapping[str, Any], conditions: Sequence[str]) -> str:  # noqa: ARG003
        """Say which failures of an encoded target are retried, given the job's ``retry.on``."""
        return f"on {', '.join(conditions)}"

    @classmethod
    def retries_failures(cls, _conditions: Sequence[str], /) -> bool:
        """Whether a job's ``retry.on`` can repeat work of this kind that has started and failed."""
        return True

    @property
    def time_limit(self) -> Millis | None:
        """The timeout of one attempt, or ``None`` if this kind of target has none."""
        return getattr(self, "timeout", None)

    @property
    def result_keywords(self) -> Keywords | None:
        """The keywords that the response or output is searched for, if there are any."""
        return getattr(self, "keywords", None)

    @property
    def deferral(self) -> Deferral | None:
        """The time limits of an external worker that reports the result later, if there is one."""
        return None

    @property
    def overlaps_per_worker(self) -> bool:
        """Whether a run has several workers, each of which applies the job's overlap policy."""
        return False

    @property
    def expected_duration(self) -> Millis | None:
        """How long an attempt can take without being overdue, including deferred work."""
        deferral = self.deferral
        if deferral is None:
            return self.time_limit
        return (deferral.pickup_timeout or 0) + (deferral.deadline or DAY)


@lru_cache(maxsize=8_192)  # Called for each fire.
def lane_for_key(concurrency_key: str) -> int:
    """Hash a concurrency key to a group number (lane); 0 is reserved for targets without a key."""
    hashed = blake2b(concurrency_key.encode("utf-8", "surrogatepass"), digest_size=4).digest()
    return 1 + int.from_bytes(hashed, "big") % (LANES - 1)
