"""User operations, implemented over a store and a bus."""
