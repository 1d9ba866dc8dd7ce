"""``tocsin watch``: sources that follow another scheduler from outside."""
