"""Periods: the pieces of a job's work, and whether each has been done.

``identity`` says which period a run belongs to, and ``state`` derives a period's state from its
runs. Retries, backfills, repairs and dependencies decide by that state alone. They get it from a
``PeriodReader``, which the store provides within a transaction.
"""
