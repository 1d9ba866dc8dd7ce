"""The API for backfills."""
