"""The words for alert types, health, reasons and waits.

Messages, the API and the command line call this package, and the web UI shows what the API sends.
Words are made last, from typed values, so any of them may change without changing a decision.

A text with times is a ``Phrase``, because each reader formats times in its own way and zone: a mail
shows ``("failed ", At(since))`` as "failed Thu 01:30".
"""
