"""Work that takes several transactions."""
