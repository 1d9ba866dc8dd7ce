"""Loads the list of what needs attention."""
