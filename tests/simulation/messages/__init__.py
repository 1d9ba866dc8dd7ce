"""An example of each message, as the email that Tocsin sends, kept in ``emails.txt``.

After a change of wording, run ``python -m tests.simulation.messages`` and read the difference.
"""
