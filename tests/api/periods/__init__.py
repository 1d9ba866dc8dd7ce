"""The routes of periods and repairs."""
