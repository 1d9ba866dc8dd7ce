"""Creating and changing jobs, monitors and calendars, with the effects on other subjects."""
