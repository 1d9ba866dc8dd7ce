"""Pools, which limit concurrency and rate."""
