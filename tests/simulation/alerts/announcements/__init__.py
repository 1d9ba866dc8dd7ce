"""Reboots, deploys, slow runs and quiet hours send only the messages that somebody needs."""
