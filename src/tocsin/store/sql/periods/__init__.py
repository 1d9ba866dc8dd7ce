"""Reading the state of periods, and storing what is recorded about them besides their runs.

``domain.periods`` explains the terms. ``reader`` collects a period's executions and other
``evidence``, from which the domain derives its state.

What must stay true:

- A period's first run is found by its id, and the others in a partial index of reruns. A lookup
  therefore costs the same at any age.
- The list of undone work holds only keys (``entries``). The transaction that ends a run or stores a
  mark updates it. So an upgrade or an edit of ``track`` lists no past periods, and reading a page
  derives the states of only that page's periods.
- A job with ``{{ since }}`` stores the time of its newest done or uncertain period
  (``since_windows``), because retention deletes executions. A claim copies that time into the
  execution, and a success advances it. It never moves back.
- An edit stores the schedule that it replaces (``past_schedules``), from which a later repair takes
  a period's start and its parents' periods.
"""
