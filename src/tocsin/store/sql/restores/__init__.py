"""Restores: their record, the review of the work that they affect, and credentials."""
