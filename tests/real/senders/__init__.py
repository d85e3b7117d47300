"""Real programs that send logs, metrics and spans."""
