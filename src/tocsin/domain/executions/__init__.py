"""Executions, their attempts and their output.

An ``Execution`` (``model``) records one run of a job, with an ``Attempt`` for each call of the
target. For example, a node claims a pending execution and its call gets a 503. ``settle_attempt``
(``after_attempt``) adds that attempt, and makes the execution pending again until its retry is due.
This package only computes such new states; the store writes them.

A *custom* run has its own body or parameters, and all others do the job's *usual work*. A *skipped
range* is one execution that records several skipped fire times in a row. An *exact* execution is
claimed only when it can start, while others may be claimed in advance.
"""
