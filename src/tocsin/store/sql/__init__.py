"""The SQL store for both dialects, with a folder for each subject.

In a folder, ``store`` implements the subject's protocol of ``store.port``, ``tables`` defines its
tables, and ``rows`` converts them. ``common`` has the transaction and the order of its locks.
``claims``, ``changes`` and ``results`` have the transactions that span subjects. The order in which
folders may import each other is in ``pyproject.toml``.
"""
