"""Resumable server-sent events."""
