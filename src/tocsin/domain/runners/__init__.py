"""Runners and the runs that they take."""
