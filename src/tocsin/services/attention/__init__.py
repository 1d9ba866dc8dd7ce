"""Serves the list of what needs attention."""
