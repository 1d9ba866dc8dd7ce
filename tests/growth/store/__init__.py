"""Cost and correctness with a long history."""
