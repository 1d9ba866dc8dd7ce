"""Detection: the signals that runs, deadlines and the safety net raise."""
