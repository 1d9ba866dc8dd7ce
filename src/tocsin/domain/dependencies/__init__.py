"""Dependencies: a job's runs wait for its parents, which are other jobs or monitors.

A *child* names its *parents* in ``after``. Each of its runs has one *need* for each parent, which
says whose result for which scheduled time counts (``pairing``). A need is *met* when that period of
the parent is done, and *blocked* when it is neither done nor in progress. A child without a
schedule *follows* its first parent: it inherits that parent's schedule, or runs after each of its
successes. A *standby* is a child that runs only if a monitor misses its run.

For example, ``load`` runs at 02:00, and ``report`` at 03:00 after it. At 03:00 a run of ``report``
is created as waiting. ``find_need`` pairs it with the newest scheduled time of ``load`` at or
before its own, which is 02:00 of the same day. If ``load`` is still running, ``decide`` (``waits``)
lets it wait, and the success of ``load`` starts it. If ``load`` has failed and is not repaired, the
run gives up when the next one is due, and is reported as missed in the incident of ``load``.

A run takes values and a host from the runs that it follows (``handover``).

What must stay true:

- A scheduled parent's success for an earlier period never releases a later run.
- Every wait ends: the run starts, is skipped like its parent or as not needed, or gives up with an
  alert. It outlasts its deadline only while a parent is at work, which alerts if it hangs.
- A job without a schedule stores a copy of its first parent's schedule (``graph``), so timers,
  previews and backfills need no special case.
- A backfill checks parents itself and adds no waiting runs, so it can give up a blocked period at
  once.
"""
