"""A node's settings, wiring, startup and shutdown."""
