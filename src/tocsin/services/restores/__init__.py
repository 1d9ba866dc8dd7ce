"""Holding and releasing a restored database."""
