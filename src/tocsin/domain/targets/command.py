"""The ``command`` target: a program that a runner executes on its host."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, final, override

from msgspec import field
from msgspec.structs import replace

from tocsin.domain.access.permissions import Action
from tocsin.domain.deferred.settings import Deferral, OnSilence
from tocsin.domain.duration import Duration
from tocsin.domain.executions.keywords import Keywords, keywords_from_json, keywords_to_json
from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.domain.executions.retry_policy import COMMAND_TIMEOUT, EXIT_STATUS, RetryPolicy
from tocsin.domain.executions.terminal_output import plain_text
from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.secrets.redaction import MASK, mask_arguments, mask_variables
from tocsin.domain.secrets.references import find_secret_refs
from tocsin.domain.struct_codec import Codec, struct_codec
from tocsin.domain.targets.all_runners_output import select_shared_lines
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.description import AttemptDescription, fingerprint, program_failure_key

START_TIMEOUT: Millis = 5 * MINUTE
HEARTBEAT_TIMEOUT: Millis = MINUTE

RESULT_GRACE: Millis = 5 * MINUTE
"""How long the server waits for a result after the runner must have killed the command."""

_NAMED_HOSTS = 5
_FINE = ("succeeded", "skipped", "pending", "not_reached")


@final
class CommandTarget(Target, frozen=True, kw_only=True):
    """A command from the runner's configuration file, or a shell script if ``shell`` is set.

    Only ``args`` and ``env`` have placeholders, so no value can become shell text.
    The JSON is derived from the fields, in this order, and omits those that are ``None``.
    """

    kind: ClassVar[str] = "command"
    template_fields: ClassVar[tuple[str, ...]] = ("args", "env")
    required_action: ClassVar[Action | None] = Action.COMMAND
    accepts_input: ClassVar[bool] = False
    supports_trial: ClassVar[bool] = False

    command: str
    runner: tuple[str, ...]
    """The labels that a runner must all have."""
    all_runners: bool = False
    at_once: int | None = None
    """With ``all_runners``, how many hosts may run at a time; see ``rolling_runs``."""
    same_runner: bool | None = None
    """Whether it runs on the host of the run that it follows; see ``dependencies.handover``."""
    shell: str | None = None
    args: tuple[str, ...] = ()
    env: Mapping[str, str] = field(default_factory=dict)
    user: str | None = None
    directory: str | None = None
    stdin: str | None = None
    timeout: Duration | None = None
    kill_after: Duration | None = None
    keep_background: bool = False
    """Whether a script's processes may go on after it has exited."""
    exit_codes: tuple[int, ...] | None = None
    """The exit codes that count as success; ``None`` uses the runner's configuration, or else 0."""
    keywords: Keywords | None = None
    start_timeout: Duration = START_TIMEOUT
    heartbeat_timeout: Duration = HEARTBEAT_TIMEOUT
    on_silence: OnSilence = OnSilence.WAIT

    @override
    def to_json(self) -> dict[str, Any]:
        data: dict[str, Any] = {}
        for name, value in _encode(self).items():
            if value is None:
                continue
            if name == "keywords":
                data |= keywords_to_json(value)
            else:
                data[name] = value
        return data

    @classmethod
    @override
    def from_json(cls, data: Mapping[str, Any]) -> CommandTarget:
        keywords = keywords_from_json(data)
        return _decode(data) if keywords is None else replace(_decode(data), keywords=keywords)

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
        if not shares and not attempt.started and attempt.sent:
            key = f"no runner {' '.join(sorted(self.runner))}"
        elif key is not None:
            last_line = plain_text(output[-4_000:]).rstrip().rpartition("\n")[2]
            # Without an exit status, the command has not started or was lost. The error says why.
            status = result or f"{key} {fingerprint(described.cause or '')}"
            key = program_failure_key(status, last_line)
        reports = [*shares.values(), attempt.details or {}]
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
        causes = [
            on for on in conditions if on in {"exit", EXIT_STATUS, COMMAND_TIMEOUT, "keyword"}
        ]
        if data.get("on_silence") == "retry":
            causes.append("silence")
        return (
            f"on {', '.join(causes)}"
            if causes
            else "only if the command could not start; see --retry-on exit"
        )

    @classmethod
    @override
    def retries_failures(cls, conditions: Sequence[str], /) -> bool:
        return not {"exit", EXIT_STATUS}.isdisjoint(conditions)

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
        return self.all_runners and not self.runs_alone

    @property
    @override
    def runs_alone(self) -> bool:
        return self.at_once is not None or self.uses_since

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


_encode, _decode = struct_codec(
    CommandTarget,
    {
        Mapping[str, str]: Codec(dict, dict),
        Keywords: None,  # Its lists are fields of the target itself.
        OnSilence: Codec(lambda rule: "wait" if rule is OnSilence.WAIT else "retry", OnSilence),
    },
    optional=("args", "env", "keep_background"),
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
