"""Sequences of failures and user actions, checked against the four promises about periods."""
