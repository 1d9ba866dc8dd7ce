"""The table of the numbers that jobs and monitors report."""

from sqlalchemy import Boolean, Column, Table, Text

from tocsin.store.sql.common.columns import Id, metadata, partial_index

WARNS = "warns"

# One row for each job or monitor that has had `expect` or `usual`. Its size is bounded.
number_histories = Table(
    "number_histories",
    metadata,
    Column("subject_id", Id, primary_key=True),
    Column("warns", Boolean, nullable=False),
    Column("data", Text, nullable=False),
)
partial_index("number_histories_warning", number_histories.c.subject_id, where=WARNS)
