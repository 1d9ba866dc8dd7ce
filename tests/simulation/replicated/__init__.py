"""A replicated cluster in virtual time: real replicas and engines on real SQLite files.

HTTP, membership and threads are left to the tests with processes.
"""
