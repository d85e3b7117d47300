"""Tokens, invitations and signing in."""
