"""Job definitions and their changes."""
