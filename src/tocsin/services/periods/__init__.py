"""Reading the periods of jobs."""
