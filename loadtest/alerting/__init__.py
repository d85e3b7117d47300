"""Measures rules and notifications."""
