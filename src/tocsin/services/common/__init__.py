"""Helpers for all services."""
