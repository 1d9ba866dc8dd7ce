"""The numbers that jobs and monitors report."""
