"""Reading the crontabs of a host, for the watcher, the runner and the importers."""
