"""Storing monitors, their reports and their history.

``domain.monitors`` explains the terms. A monitor's definition is in the table ``monitors``, and its
state in ``watches``. A report locks that state, and is stored in one transaction with the new state
and the alerts that it causes.
"""
