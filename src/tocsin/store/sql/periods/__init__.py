"""Reading the state of periods. They have no table: it follows from executions and reports."""
