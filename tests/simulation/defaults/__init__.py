"""Stories of jobs that state no policy."""
