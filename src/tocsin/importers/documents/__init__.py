"""JSON and YAML text as values, with errors that give the line and a remedy."""
