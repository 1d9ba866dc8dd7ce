"""Routes for executions."""
