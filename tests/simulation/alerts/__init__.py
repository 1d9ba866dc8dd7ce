"""A seeded simulation of the guarantee in docs/monitoring/alerts.md.

Only ``deployment`` and ``caps`` access Tocsin. The other modules see HTTP requests and responses.

Transactions run one at a time, so races and elections have their own tests.
"""
