"""Jobs that run after other jobs or monitors."""
