"""Persistence; ``port`` is the contract."""
