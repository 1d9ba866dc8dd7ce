"""Calendars: named sets of business days that schedules share."""
