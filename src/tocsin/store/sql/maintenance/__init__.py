"""Retention, and the search for maintenance work."""
