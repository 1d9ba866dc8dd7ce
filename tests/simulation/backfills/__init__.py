"""Backfills on whole nodes, in virtual time."""
