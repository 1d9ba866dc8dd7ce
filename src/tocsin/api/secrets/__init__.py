"""API routes for secrets and signing keys."""
