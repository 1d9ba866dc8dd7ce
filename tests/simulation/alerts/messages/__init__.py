"""An example of each message, as the email that Tocsin sends, kept in ``emails.txt``.

If wording changes, run ``python -m tests.simulation.alerts.messages`` and read the difference.
"""
