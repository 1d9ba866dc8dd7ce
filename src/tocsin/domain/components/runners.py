"""The problems of runners."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import (
    CRONTAB_CHANGED,
    RUNNER_CLOCK,
    RUNNER_CLONED,
    RUNNER_FILE_REJECTED,
    RUNNER_OFFLINE,
    RUNNER_TOO_OLD,
    Problem,
)
from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.runners.instances import clone_hosts
from tocsin.domain.runners.model import HOW_TO_UPGRADE, OLDEST_VERSION, Runner, RunnerStatus

LONG_GONE: Millis = 7 * DAY
"""A runner that has been offline for longer when it is first noticed has been retired."""

MAX_CLOCK_OFFSET: Millis = 5 * SECOND


def check_runners(
    runners: Sequence[Runner], open_problems: Sequence[Problem], now: Millis
) -> Iterator[Problem]:
    """Yield the problems of runners, and dismiss those of removed and drained ones."""
    watched = {(runner.namespace, runner.name): runner for runner in runners if not runner.drained}
    known = [problem for problem in open_problems if problem.component == RUNNER_OFFLINE.component]
    for problem in known:
        if (problem.namespace, problem.name) not in watched:
            yield replace(problem, dismissed=True)
    noticed = {(problem.namespace, problem.name) for problem in known}
    for key, runner in watched.items():
        if key in noticed or now - (runner.last_seen_at or runner.created_at) < LONG_GONE:
            yield from _runner_problems(runner, now)


def _runner_problems(runner: Runner, now: Millis) -> Iterator[Problem]:
    name, host = runner.name, runner.host.hostname
    if runner.status(now) is RunnerStatus.OFFLINE:
        check = "run `systemctl status tocsin-runner` there"
        if runner.is_on_server:
            check = "that its Tocsin server was started with --run-commands or --runner-file"
        yield RUNNER_OFFLINE.problem(
            name,
            namespace=runner.namespace,
            host=host,
            since=runner.last_seen_at,
            cause="The runner is offline, so no command starts on its host",
            remedy=f"Check that {host or 'the host'} is on and can reach Tocsin, and {check}. "
            "If it is off on purpose, run "
            f"`tocsin runners drain {name}`, or `tocsin runners remove {name}` if it is retired.",
        )
    # A runner that was only added may be installed much later, but an enrolled host is expected.
    if runner.status(now) is RunnerStatus.NEW and runner.instances.expected:
        yield RUNNER_OFFLINE.problem(
            name,
            namespace=runner.namespace,
            since=runner.created_at,
            cause="The host has enrolled, but its runner has never polled, so no command starts",
            remedy="Read `journalctl -u tocsin-runner` on the host, and run the setup again. If "
            f"it is not in use yet, run `tocsin runners drain {name}`.",
        )
    if runner.host.is_too_old:
        yield RUNNER_TOO_OLD.problem(
            name,
            namespace=runner.namespace,
            host=host,
            cause=f"The runner has version {runner.host.version}, and needs {OLDEST_VERSION} or "
            "newer, so no command starts on its host",
            remedy=f"On {host or 'the host'}, {HOW_TO_UPGRADE}.",
        )
    if runner.host.config_error:
        names_file = runner.host.config_error.startswith("/")
        hint = " `tocsin runner --check` tests a correction." if names_file else ""
        yield RUNNER_FILE_REJECTED.problem(
            name,
            namespace=runner.namespace,
            host=host,
            cause=f"Rejected: {'; '.join(runner.host.config_error.splitlines())}",
            remedy=f"Correct this on {host or 'the host'}, or on the server if it says so; the "
            "runner tries again by itself. Until then, the rejected change has no effect. Other "
            f"changes apply.{hint}",
        )
    if runner.host.cron_drift:
        yield CRONTAB_CHANGED.problem(
            name,
            namespace=runner.namespace,
            host=host,
            cause=f"The adopted command {runner.host.cron_drift}",
            remedy="To keep the job, remove any new line from cron and from the tool that writes "
            "it; if the job's comment is gone too, rename its file so that it does not begin with "
            "cron-. To end the job, run `tocsin runner adopt --undo`, or delete that file in "
            "/etc/tocsin/runner.d. If a new line is different work, end it with `# other work`.",
        )
    if clones := ", ".join(clone_hosts(runner, now)):
        yield RUNNER_CLONED.problem(
            name,
            namespace=runner.namespace,
            host=host,
            cause=f"A second machine, named {clones}, uses the runner's key and is refused",
            remedy="Stop the runner on the copy, or register the copy as a runner of its own. Then "
            f"run `tocsin runners rotate {name}`, and give the new key only to the machine that "
            "should do the work.",
        )
    if abs(offset := runner.host.clock_offset) > MAX_CLOCK_OFFSET:
        effect = "ahead of Tocsin's, so its commands see a later time than they are due at"
        if offset < 0:
            effect = "behind Tocsin's, so its commands start late, and beyond a minute not at all"
        yield RUNNER_CLOCK.problem(
            name,
            namespace=runner.namespace,
            host=host,
            cause=f"The host's clock is more than {MAX_CLOCK_OFFSET // SECOND} s {effect}",
            remedy=f"Check NTP with `timedatectl` on {host or 'the host'} and on Tocsin's own "
            f"machines. `tocsin runners show {name}` has the offset.",
        )
