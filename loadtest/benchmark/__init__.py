"""Compares systems and builds on one corpus of logs and metrics."""
