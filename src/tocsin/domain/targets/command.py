"""The ``command`` target: a program that a runner executes on its host."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Self, override

from msgspec import field
from msgspec.structs import replace

from tocsin.domain.access.permissions import Action
from tocsin.domain.deferred.settings import Deferral, OnSilence
from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.executions.keywords import Keywords, keywords_from_json, keywords_to_json
from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.executions.terminal_output import plain_text
from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.secrets.redaction import MASK, mask_arguments, mask_variables
from tocsin.domain.secrets.references import find_secret_refs
from tocsin.domain.targets.all_runners_output import select_shared_lines
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.description import AttemptDescription, fingerprint, program_failure_key

START_TIMEOUT: Millis = 5 * MINUTE
HEARTBEAT_TIMEOUT: Millis = MINUTE

RESULT_GRACE: Millis = 5 * MINUTE
"""How long the server waits for a result after the runner must have killed the command."""

_NAMED_HOSTS = 5
_FINE = ("succeeded", "skipped")


class CommandTarget(Target, frozen=True, kw_only=True):
    """A command from the runner's configuration file, or a shell script if ``shell`` is set.

    Only ``args`` and ``env`` have placeholders, so no value can become shell text.
    """

    kind: ClassVar[str] = "command"
    template_fields: ClassVar[tuple[str, ...]] = ("args", "env")
    required_action: ClassVar[Action | None] = Action.COMMAND
    accepts_input: ClassVar[bool] = False
    supports_trial: ClassVar[bool] = False
    uses_status_codes: ClassVar[bool] = False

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
    keep_background: bool = False
    """Whether a script's processes may go on after it has exited."""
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
            "keep_background": self.keep_background or None,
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
            "on_silence": "wait" if self.on_silence is OnSilence.WAIT else "retry",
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
            keep_background=data.get("keep_background", False),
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

    @property
    @override
    def command_line(self) -> str:
        return " ".join((self.command, *self.args))

    @override
    def describe(self, attempt: Attempt, output: str = "") -> AttemptDescription:
        """Describe the attempt; with ``all_runners``, by the hosts on which it did not succeed."""
        shares = _results_by_runner(attempt)
        shown = {name: share for name, share in shares.items() if share.get("status") not in _FINE}
        all_output = ""
        if output and "runners" in (attempt.details or {}):
            all_output = select_shared_lines(output)
            output = select_shared_lines(output, shown) if shown else all_output
        shown = shown or shares
        described = super().describe(attempt, output)
        results = dict.fromkeys(filter(None, map(_format_exit, shown.values())))
        result, key = ", ".join(results) or None, described.grouping_key
        if not shares and not attempt.started:
            key = f"no runner {' '.join(sorted(self.runner))}"
        elif key is not None:
            last_line = plain_text(output[-4_000:]).rstrip().rpartition("\n")[2]
            # Without an exit status, the command has not started or was lost. The error says why.
            status = result or f"{key} {fingerprint(described.cause or '')}"
            key = program_failure_key(status, last_line)
        reports = shares.values() or [attempt.details or {}]
        warning = next((str(report["warning"]) for report in reports if "warning" in report), None)
        host = _format_hosts(shown)
        return replace(
            described,
            host=host,
            result=result,
            warning=warning,
            all_output=all_output,
            grouping_key=key,
        )

    @property
    @override
    def interleaves_output(self) -> bool:
        return self.all_runners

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
            redacted["args"] = mask_arguments(arguments)
        if "env" in data:
            redacted["env"] = mask_variables(data["env"])
        return redacted

    @override
    def is_retryable(self, attempt: Attempt, policy: RetryPolicy) -> bool:
        """Whether to retry; after an unknown outcome, only if the job is configured to do so."""
        if attempt.error_kind in (ErrorKind.TIMEOUT, ErrorKind.RUNNER_LOST):
            return self.on_silence is OnSilence.FAIL  # The outcome is unknown.
        return super().is_retryable(attempt, policy)

    @classmethod
    @override
    def describe_retries(cls, data: Mapping[str, Any], conditions: Sequence[str]) -> str:
        causes = ["exit", "timeout"] if "exit" in conditions else []
        if "keyword" in conditions:
            causes.append("keyword")
        if data.get("on_silence") == "retry":
            causes.append("silence")
        return (
            f"on {', '.join(causes)}" if causes else "not if the command fails; see --retry-on exit"
        )

    @property
    @override
    def time_limit(self) -> Millis | None:
        if self.timeout is None:
            return None
        last_start = self.start_timeout if self.all_runners else 0
        return last_start + self.timeout + (self.kill_after or 0) + RESULT_GRACE

    @property
    @override
    def overlaps_per_worker(self) -> bool:
        return self.all_runners and not self.uses_since  # All runners share one window.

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
            on_silence=self.on_silence,
            pickup_timeout=self.start_timeout,
            waits_for=f"a runner that matches {', '.join(self.runner)} and allows {allowed}",
        )


def _results_by_runner(attempt: Attempt) -> dict[str, Mapping[str, Any]]:
    details = attempt.details or {}
    if isinstance(runners := details.get("runners"), dict):
        return {name: result for name, result in runners.items() if isinstance(result, dict)}
    worker = details.get("worker")
    return {worker: details} if isinstance(worker, str) else {}


def _format_exit(result: Mapping[str, Any]) -> str | None:
    if "signal" in result:
        return f"killed by {result['signal']}"
    return f"exit status {result['exit_code']}" if "exit_code" in result else None


def _format_hosts(results: Mapping[str, Mapping[str, Any]]) -> str | None:
    """List runners, each with its machine's name if that is another."""
    names = [
        name if result.get("host") in (None, name) else f"{name} ({result['host']})"
        for name, result in results.items()
    ]
    more = len(names) - _NAMED_HOSTS
    named = ", ".join(names[:_NAMED_HOSTS])
    if more > 0:
        return f"{named} and {more} more"
    return named or None
