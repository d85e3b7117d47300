"""Tests of `ouro import`."""
