"""Attempts whose work continues elsewhere and reports later."""
