"""The commands for sources."""
