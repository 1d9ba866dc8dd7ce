"""Turning due timers into executions that one node holds."""
