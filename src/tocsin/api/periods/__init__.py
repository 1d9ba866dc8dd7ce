"""The API for periods."""
