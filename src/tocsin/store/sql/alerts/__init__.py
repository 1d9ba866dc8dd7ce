"""Storing incidents and the outbox of their notifications.

``domain.alerts`` explains the terms. Signals are applied to incidents at the end of the transaction
that raised them (``transactions``). If that fails, they are stored and retried, so an error in
alerting loses neither the result nor its alert. Every write of an incident or of the outbox holds
``lock_incidents``.
"""
