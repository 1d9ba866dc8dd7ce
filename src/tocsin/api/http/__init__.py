"""Helpers for all routes: bodies, parameters, problems, pagination, preconditions."""
