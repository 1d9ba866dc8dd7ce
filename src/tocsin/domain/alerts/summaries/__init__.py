"""Summaries: the status boards and daily summaries that repeat what is known."""
