"""Executions, their attempts and their output."""
