"""Grouping: how signals open, extend and close incidents."""
