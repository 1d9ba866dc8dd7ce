"""Numbers in the output of a run, which show whether a success has done any work.

A job or monitor names the numbers that matter, such as ``bytes`` for a script that prints
``bytes=48211934``. Only those are read, from the same text in which keywords are searched.

- ``scanner`` finds them, also in output that arrives in chunks.
- ``nesting`` chooses among several occurrences of a name.
- ``rules`` applies ``expect``: a fixed bound such as ``bytes>=1000000``, which fails the run.
- ``usual`` applies ``usual``: a comparison with earlier runs, which only warns.
- ``history`` keeps what ``usual`` has learned, and the latest values for charts.

There are no expressions and no units. A number that is missing or ambiguous never passes.
"""
