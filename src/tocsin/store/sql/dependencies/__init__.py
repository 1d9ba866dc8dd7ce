"""The links between jobs and their parents, the parents' results, and what wakes a waiting run.

``domain.dependencies`` explains the terms. A transaction notes what it has changed (``work``), and
``store`` acts on the notes before the commit.

What must stay true:

- A parent's result releases waiting runs in the same transaction. If there are too many, the rest
  is stored as an *operation*: a record of unfinished work, which maintenance continues in steps.
- One lock serializes the transactions that change dependencies, store a parent's result or make a
  run wait. Otherwise two could each miss the other's write.
- To avoid deadlocks, only the lock of incidents may follow that lock. Work that needs another is
  left to maintenance.
"""
