"""Reading the period report from one snapshot."""
