"""A seeded simulation of one monitor's deadlines, while its program and its definition change.

Only ``world`` accesses Tocsin. Times are whole seconds from the start of an hour.
"""
