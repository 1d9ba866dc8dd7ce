"""Adapters that make another scheduler a source."""
