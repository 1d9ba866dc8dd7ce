"""Executions: reading, triggering, cancelling and retrying them."""
