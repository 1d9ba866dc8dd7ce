"""A node on a restored database, and the commands that restore one."""
