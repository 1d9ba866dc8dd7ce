"""Backfills of past periods."""
