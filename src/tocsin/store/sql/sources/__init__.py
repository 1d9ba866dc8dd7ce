"""Storage of sources."""
