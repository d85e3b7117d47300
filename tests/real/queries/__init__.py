"""Answers to real clients, compared with those of Prometheus."""
