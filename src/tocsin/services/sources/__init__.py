"""Sources and their inventories."""
