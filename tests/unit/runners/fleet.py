"""Two runners with the label ``db``, and the runs of a command for both."""

from tests.support.build import MINUTE, NOW, execution, job
from tocsin.domain.deferred.attempts import DeferredRun, new_attempt
from tocsin.domain.executions.model import State
from tocsin.domain.runners.model import Runner, RunnerHost
from tocsin.domain.runners.run_admission import answer_request
from tocsin.domain.targets.command import CommandTarget

TARGET = CommandTarget(command="backup", runner=("db",), all_runners=True)


def runner(name, **fields):
    usual = {
        "namespace": "default",
        "labels": ("db",),
        "last_seen_at": NOW,
        "host": RunnerHost(hostname=name, commands=("backup",)),
    }
    return Runner(name=name, key_hash="key", created_at=NOW, **usual | fields)


A, B = runner("a"), runner("b")


def backup(**fields):
    return job("backup", **{"target": TARGET, **fields})


def offered(of=None, minute=0, **fields):
    """A run that no runner has taken."""
    of, now = of or backup(), NOW + minute * MINUTE
    claimed = execution(of, now, state=State.CLAIMED, **fields)
    waiting = new_attempt(claimed, of, node="node", token_hash=None, now=now)
    return DeferredRun(attempt=waiting, execution=claimed, job=of)


def ask(run, by=A, *, others=(), registered=(A, B), after=0):
    """The run after a runner has asked for it, some time after it was due."""
    return answer_request(
        run,
        by,
        f"claim-{by.name}",
        registered=registered,
        others=others,
        now=run.execution.due + after,
    )


def statuses(run):
    return {name: share["status"] for name, share in run.attempt.details["runners"].items()}
