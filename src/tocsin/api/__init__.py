"""The REST API: routes, shapes and problems. ``services`` does the work."""
