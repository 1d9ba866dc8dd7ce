"""The HTTP side of the check-ins that Sentry's SDKs send: envelopes, and their URLs."""
