"""Every view gives one answer to "what is wrong?", and a pause is not forgotten."""
