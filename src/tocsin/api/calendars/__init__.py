"""Routes for calendars."""
