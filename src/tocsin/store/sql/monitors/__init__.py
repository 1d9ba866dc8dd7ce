"""Monitors and their reports."""
