"""Secrets, and keeping their values private."""
