"""What all kinds of named resources share."""
