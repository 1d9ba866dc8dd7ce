"""Claims: deciding which runs to create when a job is due, and which of them a node may take.

A *fire time* is an instant at which a job's schedule calls for a run. Each active job has one
*timer*, which holds its next fire time that has no execution yet. To *claim* an execution is to
reserve it for one node, so that no other node starts it. Most runs are claimed about a second
ahead, so that a slow commit does not delay the call. An *exact* job is claimed only when it can
start, because what decides its start is known only then: it has a pool, parents, ``{{ since }}``,
``at_most_once`` or overlap ``replace``. With ``skip`` or ``queue``, a fire is exact if the job has
an unfinished run, and in the few other cases that ``claiming_ahead`` names.

For example, a job runs every minute, and all nodes were down from 10:00:30 to 10:05:10, so its
timer still says 10:01. ``plan_fires`` lists the five due times and applies the misfire policy,
which by default runs only the latest of the missed ones. It then applies the overlap policy to the
times that remain. The resulting ``FirePlan`` has one skipped execution that stands for all the
dropped times, an execution for each time that runs, and the next timer, 10:06. ``store.sql.claims``
writes that plan in one transaction.

What must stay true:

- Every due fire time ends up in exactly one execution: its own, or a skipped one that covers a
  range of times.
- A plan has bounded size, however long the outage was. The next claim plans the rest.
- These functions are pure. They get the time and the job's unfinished runs as arguments.

``misfire_and_overlap`` makes the plan, and ``queue_limits`` bounds a job's queue of triggers.
``clock_rewind`` and ``zone_changes`` correct timers after the clock or the time zone rules have
changed. ``overload`` finds the namespaces that cause a backlog.
"""
