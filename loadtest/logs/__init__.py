"""Measures storing and querying logs."""
