"""The agent beside real sources of logs and metrics."""
