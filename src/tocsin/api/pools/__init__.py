"""Routes for pools, which limit the concurrency and rate of a group of jobs."""
