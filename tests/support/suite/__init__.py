"""How the tests are selected, supplied with programs, and run."""
