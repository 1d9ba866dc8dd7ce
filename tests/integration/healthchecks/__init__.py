"""Clients that others wrote, unchanged, against a real server."""
