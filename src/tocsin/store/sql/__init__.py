"""The SQL store for both dialects, with a folder for each subject.

In a folder, ``store`` implements the subject's protocol of ``store.port``, ``tables`` defines its
tables, and ``rows`` converts them. ``common`` has the transaction and the order of its locks.
``executions.finished_runs`` lists everything that follows from a finished run.
"""
