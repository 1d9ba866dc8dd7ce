"""Worker processes, which do the work that would hold up a node's event loop."""
