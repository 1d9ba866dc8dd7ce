"""Helpers for all commands: options, groups, exit codes."""
