"""What all subjects of the SQL store share."""
