"""A seeded simulation of the question "what work is missing?", for jobs that state no policy.

Three jobs (``kinds``) live through a night or two of ordinary ``events``: deploys, bugs, slow runs,
outages, and a person who pauses, triggers, marks and repairs. The ``World`` writes a ``Record`` of
the application's log, the person's requests and the list of undone work. The oracle (``check_*``)
reads only that record, and no module here imports Tocsin.

To add an event, write a function in ``events`` and give it a weight in ``scenario``. To add a kind
of job, add it to ``kinds``, with what is promised about it.
"""
