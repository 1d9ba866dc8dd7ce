"""Periods: the pieces of a job's work, and whether each has been done.

A *period* is a job's work for one scheduled time or one trigger, together with all retries and
repairs of it. A ``PeriodKey`` identifies it (``identity``). A *mark* is a person's record that a
period is done or skipped. A period is *uncertain* if a call that must not be repeated may have done
its work. A job with ``{{ since }}`` processes a *window* of time in each run, which can include
earlier periods. The *list of undone work* has the periods of *tracked* jobs that still need a run
or a decision (``tracking``); each is an *entry*.

A period that is not in progress, done or uncertain is *open* (its run failed, gave up or was
cancelled by a user), *waived* (a person skipped it, or it was not needed), *unknown* (its history
has expired, or the schedule has changed) or else *dropped* (as by a misfire, an overlap or a
pause). It is *unsettled* while it is in progress, open or uncertain.

A *custom* run has its own body or parameters, and all others do the job's *usual work*. A custom
run for a scheduled time has a separate period, whose key has a *variant*. A *skipped range* is one
execution that records several skipped times in a row. A *need* is the result that a child's run
requires from one parent.

For example, a daily billing run fails on Monday and succeeds on Tuesday. The job is healthy again,
but ``derive_period`` (``state``) finds only a failed run for Monday, so that period stays open and
on the list. A repair creates a new run for Monday's time, and its success makes the period done.
Had Monday's call timed out, the period would have a *doubt* (``doubts``), or under ``at_most_once``
be uncertain, and the repair would leave it out unless the user selected it.

What must stay true:

- A period's state is not stored. It is computed from what was recorded: executions, marks, past
  schedules and pauses. An ordinary fire therefore writes nothing for it, and no edit changes it.
- Retries, backfills, repairs and dependencies decide by that state alone. They get it from a
  ``PeriodReader``, which the store provides within a transaction.
- Retries, backfills and repairs share one rule for what may run again (``reruns``). They apply it
  when they plan, and again under the job's lock.
- They share with edits and triggers one rule for what would be done twice (``same_work``).
"""
