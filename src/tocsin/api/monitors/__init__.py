"""Routes that manage monitors and receive reports from monitored programs."""
