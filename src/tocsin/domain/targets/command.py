"""The ``command`` target: a program that a runner executes on its host."""

from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Any, ClassVar, Self

from msgspec import field
from typing_extensions import override

from tocsin.domain.deferral import Deferral
from tocsin.domain.deferral import OnSilence as DeferredSilence
from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.execution import Attempt, ErrorKind
from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.keywords import Keywords, keywords_from_json, keywords_to_json
from tocsin.domain.masking import mask_credentials
from tocsin.domain.redaction import MASK, mask_sensitive
from tocsin.domain.retry import RetryPolicy
from tocsin.domain.secrets import find_secret_refs
from tocsin.domain.targets.base import Target

START_TIMEOUT: Millis = 5 * MINUTE
HEARTBEAT_TIMEOUT: Millis = MINUTE

RESULT_GRACE: Millis = 5 * MINUTE
"""How long the server waits for a result after the runner must have killed the command."""


class OnSilence(StrEnum):
    """What happens to a run whose runner stops reporting."""

    WAIT = "wait"
    RETRY = "retry"


class CommandTarget(Target, frozen=True, kw_only=True):
    """A command from the runner's configuration file, or a shell script if ``shell`` is set.

    Only ``args`` and ``env`` have placeholders, so no value can become shell text.
    """

    kind: ClassVar[str] = "command"

    command: str
    runner: tuple[str, ...]
    """The labels that a runner must all have."""
    all_runners: bool = False
    shell: str | None = None
    args: tuple[str, ...] = ()
    env: Mapping[str, str] = field(default_factory=dict)
    user: str | None = None
    directory: str | None = None
    stdin: str | None = None
    timeout: Millis | None = None
    kill_after: Millis | None = None
    exit_codes: tuple[int, ...] | None = None
    """The exit codes that count as success; ``None`` uses the runner's configuration, or else 0."""
    keywords: Keywords | None = None
    start_timeout: Millis = START_TIMEOUT
    heartbeat_timeout: Millis = HEARTBEAT_TIMEOUT
    on_silence: OnSilence = OnSilence.WAIT

    @override
    def to_json(self) -> dict[str, Any]:
        optional = {
            "shell": self.shell,
            "args": list(self.args) or None,
            "env": dict(self.env) or None,
            "user": self.user,
            "directory": self.directory,
            "stdin": self.stdin,
            "timeout": None if self.timeout is None else format_duration(self.timeout),
            "kill_after": None if self.kill_after is None else format_duration(self.kill_after),
            "exit_codes": None if self.exit_codes is None else list(self.exit_codes),
        }
        return {
            "command": self.command,
            "runner": list(self.runner),
            "all_runners": self.all_runners,
            **{name: value for name, value in optional.items() if value is not None},
            **({} if self.keywords is None else keywords_to_json(self.keywords)),
            "start_timeout": format_duration(self.start_timeout),
            "heartbeat_timeout": format_duration(self.heartbeat_timeout),
            "on_silence": self.on_silence.value,
        }

    @classmethod
    @override
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        return cls(
            command=data["command"],
            runner=tuple(data["runner"]),
            all_runners=data["all_runners"],
            shell=data.get("shell"),
            args=tuple(data.get("args", ())),
            env=data.get("env", {}),
            user=data.get("user"),
            directory=data.get("directory"),
            stdin=data.get("stdin"),
            timeout=parse_duration(data["timeout"]) if "timeout" in data else None,
            kill_after=parse_duration(data["kill_after"]) if "kill_after" in data else None,
            exit_codes=tuple(data["exit_codes"]) if "exit_codes" in data else None,
            keywords=keywords_from_json(data),
            start_timeout=parse_duration(data["start_timeout"]),
            heartbeat_timeout=parse_duration(data["heartbeat_timeout"]),
            on_silence=OnSilence(data["on_silence"]),
        )

    @property
    @override
    def label(self) -> str:
        return self.command if self.shell is None else ""  # A script may contain anything.

    @override
    def secret_refs(self) -> Iterator[tuple[str, str]]:
        for index, argument in enumerate(self.args):
            yield from find_secret_refs(f"target.args.{index}", argument)
        for name, value in self.env.items():
            yield from find_secret_refs(f"target.env.{name}", value)

    @classmethod
    @override
    def redact(cls, data: Mapping[str, Any]) -> dict[str, Any]:
        """Mask credentials for the audit log, keeping the command and its arguments readable."""
        redacted = dict(data) | ({"stdin": MASK} if "stdin" in data else {})
        redacted["command"] = mask_credentials(data["command"])
        if arguments := data.get("args"):
            pairs = zip(["", *arguments], arguments, strict=False)
            redacted["args"] = [_mask_argument(f"{before} ", one) for before, one in pairs]
        if "env" in data:
            redacted["env"] = {
                name: _mask_argument(f"{name}=", mask_sensitive(value, name))
                for name, value in data["env"].items()
            }
        return redacted

    @override
    def is_retryable(self, attempt: Attempt, policy: RetryPolicy) -> bool:
        """Whether to retry; after an unknown outcome, only if the job is configured to do so."""
        if attempt.error_kind in (ErrorKind.TIMEOUT, ErrorKind.RUNNER_LOST):
            return self.on_silence is OnSilence.RETRY  # The outcome is unknown.
        return super().is_retryable(attempt, policy)

    @property
    @override
    def time_limit(self) -> Millis | None:
        if self.timeout is None:
            return None
        last_start = self.start_timeout if self.all_runners else 0
        return last_start + self.timeout + (self.kill_after or 0) + RESULT_GRACE

    @property
    @override
    def expected_duration(self) -> Millis:
        return self.start_timeout + (self.time_limit or DAY)

    @property
    @override
    def deferral(self) -> Deferral:
        waits = self.on_silence is OnSilence.WAIT
        allowed = f"the command {self.command}" if self.shell is None else "free-form commands"
        return Deferral(
            # Only the runner knows that a command is gone, so a waiting job has no deadline here.
            deadline=None if waits else self.time_limit,
            heartbeat_timeout=self.heartbeat_timeout,
            on_silence=DeferredSilence.WAIT if waits else DeferredSilence.FAIL,
            pickup_timeout=self.start_timeout,
            waits_for=f"a runner that matches {', '.join(self.runner)} and allows {allowed}",
        )


def _mask_argument(prefix: str, value: str) -> str:
    """Mask credentials in a command argument, or all of it after a flag like ``--password``."""
    masked = mask_credentials(value)
    is_marked = mask_credentials(prefix + masked) != mask_credentials(prefix) + masked
    return MASK if is_marked else masked
