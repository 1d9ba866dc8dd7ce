"""Counts and timelines."""
