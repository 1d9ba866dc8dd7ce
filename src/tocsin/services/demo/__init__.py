"""The demonstration of ``tocsin serve --demo``."""
