"""Results: everything that follows from the end of a run, in the transaction that ends it.

A run can end in many places: with a node's result, a worker's report, a user's cancellation, an
edit, or a policy that skips it. Each of them calls ``record_outcomes`` (``finished_runs``). That
function stores what it can at once, and *notes* the rest in the ``Transaction``. Just before the
commit, ``finish_transaction`` acts on those notes. A job's *health* is its last result and its
number of consecutive failures. A *signal* is a change of health, from which ``domain.alerts`` opens
or closes an incident. A *wait* is the stored record that a run is waiting for a parent, and to
*release* the run is to end its wait so that it can start. An *operation* is stored work that is
done in several transactions.

For example, the last attempt of a nightly ``load`` job fails, and its child ``report`` is waiting
for it. ``record_outcomes`` counts the run in the statistics, adds a failure to the job's health
(``job_health``), and notes a signal and the change of a parent. ``finish_transaction`` then records
that the child's run is blocked (``parent_waits``), puts that night's work on the list of undone
work (``undone_work``), opens an incident, and queues a message for each channel. All of this is
committed together with the result.

What must stay true:

- Every path that ends a run calls ``record_outcomes``, so no failure is stored without its alert.
- Locks are taken in ``LOCK_ORDER``. Those of dependencies and of incidents come last, which is why
  their work waits for ``finish_transaction``.
- An ordinary success takes neither of these locks.
- Work that does not fit into the transaction is stored with it as an operation, which maintenance
  continues. ``starts`` does that for a parent with many children.
"""
