"""Statistics and summaries."""
