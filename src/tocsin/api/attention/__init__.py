"""The routes of the list of what needs attention."""
