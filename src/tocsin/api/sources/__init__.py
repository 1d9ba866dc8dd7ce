"""The routes of sources."""
