"""API routes for keys, sessions, namespaces and the audit log."""
