"""Checks of a node's surroundings that need no person.

A node repeats them and alerts if one keeps failing; ``tocsin doctor`` runs the same ones at once.

- ``registry``: the list of the checks, each with its kind of problem
- ``machine``, ``services``: the checks
- ``repeater``: runs them periodically
"""
