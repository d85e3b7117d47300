"""Measures storing and querying metrics."""
