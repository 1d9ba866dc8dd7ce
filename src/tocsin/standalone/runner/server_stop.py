"""How a node stops its own runner where commands cannot outlive the node, as in a container.

The node sends ``SERVER_STOP_SIGNAL``, and keeps its API open. The runner stops polling, passes the
signal to the supervisors, and exits when they have reported. A supervisor that waits for a run
exits. One that has a command ends it ``REPORT_TIME`` before the grace is over, at the latest.
"""

import signal

SERVER_STOP_SIGNAL = signal.SIGUSR1

STOP_GRACE_VARIABLE = "TOCSIN_STOP_GRACE"
"""The variable in which the node tells the runner how many seconds it waits after the signal."""

REPORT_TIME = 2.0
"""Seconds at the end of the grace that are kept for storing the results."""
