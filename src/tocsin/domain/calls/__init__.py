"""Outgoing calls: where they may go, and what they contain."""
