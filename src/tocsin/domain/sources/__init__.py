"""Sources: other schedulers, whose entries Tocsin follows with monitors."""
