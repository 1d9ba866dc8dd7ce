"""Runs the examples of README.md and docs/ against a real node."""
