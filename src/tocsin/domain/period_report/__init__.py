"""The period report: what was due in a range, what became of it, and why.

It counts periods in their present states, as a job's list of periods shows them, but it derives
only the unusual ones. For example, a job was due 288 times and has 286 runs, of which one failed.
The failed period and the two times without a run go through the ``PeriodReader``. The other 285
runs are in no index of unusual runs, so they have succeeded on time.

Nothing is called done without a record: a time counts as done only if the job has a run for it, or
if a monitor was up when it passed.
"""
