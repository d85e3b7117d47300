"""Benchmarks of Ouro. `python3 -m loadtest` lists and runs them."""
