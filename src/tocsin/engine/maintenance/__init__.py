"""Periodic maintenance tasks, each a class with ``step(now)``.

The engine calls ``step`` at an interval, or when the task's ``has_work`` finds something to do in
``PendingWork``, the result of one poll of the store that all tasks share.

A job's *timer* is the stored time of its next scheduled run, or *fire*. A node's *heartbeat* renews
its lease and publishes its status, and is unrelated to the heartbeat of a run.
"""
