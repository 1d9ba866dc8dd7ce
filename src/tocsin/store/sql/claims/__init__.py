"""The transactions that claim due work for a node, and that store the results of its calls.

A job's *timer* holds the time of its next scheduled run, or *fire*. Most runs are claimed about a
second *ahead*. An *exact* job, such as one that has a pool or parents, is claimed only when
it can start. A node's *incarnation* is the id of its current lease, and a *lane* is a numbered
group of targets. ``domain.claims`` explains how fires are planned.

A claim (``due_work``) reads due timers and pending executions (``candidates``), loads their jobs
(``loading``), and then plans and writes them (``assignment``). If more is due than the node can
take, a quarter of the claim goes to the newest work, so that a backlog does not delay new fires,
and the rest to the oldest, so that it does not starve.

What must stay true:

- Each claimed fire has its own row, whose id is derived from its job and fire time. The primary key
  therefore lets only one node create it. A row per batch would be cheaper, but would not do that.
- An execution is inserted in the transaction that advances its timer.
- A result is stored only if its node still owns the execution, and storing it twice changes
  nothing.
- Executions that wait for a pool or for parents are left out of the index of due work, so that
  their backlog does not slow other jobs.
- In a backlog, few children get ahead of their parents (``overdue_parents``), because their runs
  would only give up.
- An execution occupies a place in its pool for as long as it is claimed, so no code has to release
  one.
- A job that cannot be read or planned is postponed, and does not fail the claim of the others.
"""
