"""Announcements: whether and when people hear of each subject of an incident."""
