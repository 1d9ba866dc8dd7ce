"""Reading periods, and the backfills that run them."""
