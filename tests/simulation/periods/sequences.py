"""Which sequences there are, and how one node runs many of them at once.

These steps let time pass, so they concern all sequences on a node:

| Step | The next scheduled times pass, and ... |
|---|---|
| ``period`` | nothing goes wrong, but a monitored program is silent |
| ``report:STATUS`` | the monitored program reports |
| ``fail:JOB`` | the job's next call fails |
| ``break:JOB`` | its calls fail until ``heal`` |
| ``slow:JOB`` | its next call lasts until after the following step |
| ``kill:JOB`` | the node dies during that call, and the target completes the work |
| ``abort:JOB`` | the same, but the target does not |
| ``outage`` | so do those after them, while the node is down |

``expire`` waits until children give up on their parents. The other steps are methods of `User`.
"""

import asyncio
import random
from collections import defaultdict
from dataclasses import dataclass
from itertools import product

from tests.simulation.periods.oracle import Violation, judge
from tests.simulation.periods.shapes import SHAPES, WAIT
from tests.simulation.periods.user import User
from tests.simulation.periods.world import STEP, World
from tests.support.stories.clock import MINUTE

EVENTS = {
    **dict.fromkeys(("period", "report", "fail", "break", "slow"), "period"),
    **dict.fromkeys(("kill", "abort"), "kill"),
    "outage": "outage",
    "expire": "expire",
}
"""What a step does to the node and its clock."""

MAKE_RUNS = {*EVENTS, "trigger", "burst"} - {"expire"}

ALERT_TIMEOUT = 3 * MINUTE
"""How long work may be stuck before somebody must be alerted."""
COPIES = 100
"""The most sequences on one node."""
LONG = 14
SEEDS_PER_NODE = 10


@dataclass
class Result:
    shape: str
    steps: tuple[str, ...]
    violations: list[Violation]
    trace: list[str]

    def command(self, store="sqlite"):
        option = "" if store == "sqlite" else f" --store {store}"
        steps = ",".join(self.steps)
        return f"python -m tests.simulation.periods {self.shape} --steps {steps}{option}"


def _event(step):
    return EVENTS.get(step.partition(":")[0])


def _events(steps):
    return tuple(filter(None, map(_event, steps)))


def _is_useful(steps):
    """Whether each step comes after something that it can act on."""
    earlier = set()
    for step in steps:
        verb = step.partition(":")[0]
        causes = {"heal": {"break"}, "resume": {"pause"}}.get(verb, MAKE_RUNS)
        if verb not in MAKE_RUNS | {"pause", "skip", "edit"} and not causes & earlier:
            return False
        earlier.add(verb)
    return True


def after_openings(shape, depth=1):
    """Each typical failure, followed by each sequence of ``depth`` remedies or fewer."""
    openings, remedies = SHAPES[shape].openings, SHAPES[shape].remedies
    return [
        (*opening.split(","), *rest)
        for length in range(depth + 1)
        for opening in openings
        for rest in product(remedies, repeat=length)
    ]


def every_sequence(shape, depth):
    """All sequences of ``depth`` steps or fewer."""
    steps = SHAPES[shape].steps()
    sequences = (found for length in range(depth) for found in product(steps, repeat=length + 1))
    return list(filter(_is_useful, sequences))


def seeded(shape, seed):
    """A long sequence. Neighbouring seeds have the same events, so that they can share a node."""
    shared, own = (
        random.Random(f"{shape} {seed // SEEDS_PER_NODE}"),
        random.Random(f"{shape} {seed}"),
    )
    by_event = defaultdict(list)
    for step in SHAPES[shape].steps():
        by_event[_event(step)].append(step)
    weights = {None: 18, "period": 6, "expire": 2, "kill": 1, "outage": 1}
    weights = {event: weight for event, weight in weights.items() if event in by_event}
    events = ["period", *shared.choices([*weights], [*weights.values()], k=LONG - 1)]
    return tuple(own.choice(by_event[event]) for event in events)


class Timeline:
    """Runs sequences that have the same events, each on its own copy of a shape."""

    def __init__(self, shape, count, store="sqlite"):
        self.world = World(store)
        self.shape = SHAPES[shape]
        self.users = [User(self.world, self.shape()) for _ in range(count)]
        self._rounds = 0

    async def _everybody(self, action):
        await asyncio.gather(*map(action, self.users))

    async def create(self):
        await self.world.go(self.shape.created)
        await self._everybody(lambda user: user.shape.create(user))

    async def play(self, sequences):
        pending = [list(steps) for steps in sequences]
        while any(pending):
            requests = [bool(steps) and not _event(steps[0]) for steps in pending]
            turn = [
                (user, steps.pop(0))
                for user, steps, is_request in zip(self.users, pending, requests, strict=True)
                if is_request or not any(requests)
            ]
            for user, step in turn:
                user.log(step)
                if step.startswith("pause"):  # A pause removes the job from its incident.
                    await user.note_alerts()
            if any(requests):
                await asyncio.gather(*(user.do(step) for user, step in turn))
                await asyncio.sleep(STEP)
            else:
                await getattr(self, f"_{_event(turn[0][1])}")(turn)

    async def _period(self, turn):
        await self._finish_calls()
        for user, step in turn:
            verb, _, job = step.partition(":")
            if verb == "fail":
                user.failures[job] += 1
            elif verb == "break":
                user.broken.add(job)
            elif verb in {"slow", "kill", "abort"}:
                user.slow.add(job)
                user.completes_alone = verb != "abort"
        first, *later = self.shape.times(self._rounds)
        await self.world.go(first)
        if self.shape.follows:
            await self._everybody(lambda user: user.do_trigger(user.shape.roots[0]))
        reports = (user.do(step) for user, step in turn if step.startswith("report"))
        await asyncio.gather(*reports, asyncio.sleep(STEP))
        for time in later:
            if _event(turn[0][1]) == "kill":
                await self._crash()
            await self._finish_calls()
            await self.world.visit(time)
        self._end_round()

    async def _finish_calls(self):
        """A call must not last while the clock is set forward."""
        while any(user.in_call for user in self.users):
            await asyncio.sleep(STEP)

    def _end_round(self):
        self._rounds += 1
        for user in self.users:
            user.note_due(self._rounds)

    async def _crash(self):
        await self.world.kill()
        await self.world.restart()

    async def _kill(self, turn):
        await self._period(turn)
        await self._crash()

    async def _outage(self, _turn):
        await self._finish_calls()
        await self.world.kill()
        for _ in range(2):
            await self.world.go(self.shape.times(self._rounds)[-1] + 2 * MINUTE)
            self._end_round()
        await self.world.restart()
        await self.world.visit(self.world.now + 6 * MINUTE)  # Monitors wait for delayed reports.

    async def _expire(self, _turn):
        await self._finish_calls()
        if self._rounds:
            await self.world.visit(self.shape.times(self._rounds - 1)[-1] + WAIT + 5 * MINUTE)

    async def conclude(self, *, repair=True):
        await self._finish_calls()
        await asyncio.sleep(ALERT_TIMEOUT)
        await self._everybody(User.look_before_repair)
        if repair:
            await self._everybody(User.repair)
        await self._everybody(User.complete_history)

    def violations(self, user):
        errors = [*user.errors, *self.world.errors[:1]]
        return [
            *judge(user.history),
            *(Violation(0, "a request or the node failed", text) for text in errors),
        ]


def _run_together(shape, sequences, store, repair):
    timeline = Timeline(shape, len(sequences), store)

    async def story():
        await timeline.create()
        await timeline.play(sequences)
        await timeline.conclude(repair=repair)

    timeline.world.run(story)
    for steps, user in zip(sequences, timeline.users, strict=True):
        violations = timeline.violations(user)
        yield Result(shape, steps, violations, user.trace())


def run(shape, sequences, store="sqlite", *, repair=True):
    """Return the result of each sequence. Without ``repair``, promise 4 is not checked."""
    groups = defaultdict(list)
    for steps in dict.fromkeys(sequences):
        groups[_events(steps)].append(steps)
    return [
        result
        for group in groups.values()
        for start in range(0, len(group), COPIES)
        for result in _run_together(shape, group[start : start + COPIES], store, repair)
    ]


def shorten(result, kind, store="sqlite", *, repair=True):
    """Remove steps for as long as a kind of violation remains."""
    steps = result.steps
    shorter = [steps[:index] + steps[index + 1 :] for index in range(len(steps))]
    for candidate in filter(None, shorter):
        (found,) = run(result.shape, [candidate], store, repair=repair)
        if kind in by_kind([found]):
            return shorten(found, kind, store, repair=repair)
    return result


def by_kind(results):
    """Return the failed sequences by promise and message, shortest first."""
    groups = defaultdict(list)
    for result in sorted(results, key=lambda result: len(result.steps)):
        for kind in {(violation.promise, violation.message) for violation in result.violations}:
            groups[kind].append(result)
    return dict(sorted(groups.items()))


def describe(kind, result, count, store="sqlite"):
    promise, message = kind
    subjects = [found.subject for found in result.violations if found.message == message]
    lines = [f"Promise {promise}, {result.shape}, {count} sequences: {message}", *result.trace]
    return "\n  ".join([*lines, f"violated by {'; '.join(subjects)}", result.command(store)])


def report(results, store="sqlite"):
    """Describe each kind of violation with its shortest sequence; empty if there is none."""
    groups = by_kind(results).items()
    return "\n\n".join(describe(kind, failed[0], len(failed), store) for kind, failed in groups)
