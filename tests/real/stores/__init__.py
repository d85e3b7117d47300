"""Real object stores."""
