"""The commands and packages that operators use."""
