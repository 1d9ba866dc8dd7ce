"""Named credentials."""
