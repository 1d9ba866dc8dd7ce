"""Compatibility APIs (dialects) for clients of other schedulers.

A dialect is a module with ``NAME``, ``PREFIXES``, ``add_routes`` and the error formatter
``error_body``. It maps requests to Tocsin jobs, which are tagged with the dialect's name.
"""
