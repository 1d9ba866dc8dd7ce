"""Trigger URLs."""
