"""The host watcher, without a host."""
