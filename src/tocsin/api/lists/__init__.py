"""Routes that change a list of jobs or monitors with one request."""
