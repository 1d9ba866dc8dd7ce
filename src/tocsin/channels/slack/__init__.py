"""Slack: its channel kinds, API, messages and boards."""
