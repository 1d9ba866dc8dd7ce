"""API keys, sessions, roles and the audit log."""
