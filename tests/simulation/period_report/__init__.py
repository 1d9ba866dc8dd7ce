"""The period report, on a real node whose clock skips idle time."""
