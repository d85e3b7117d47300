"""The markers of pytest, for modules that are also imported without it.

`downloads.py` imports some test modules with the system's Python, and `call_in_process` with that of a client.
"""

try:
    from pytest import mark
except ModuleNotFoundError:
    from unittest.mock import Mock

    mark = Mock()

__all__ = ["mark"]
