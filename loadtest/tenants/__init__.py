"""Measures what tenants cost each other and the cluster."""
