"""Measures storing and querying spans."""
