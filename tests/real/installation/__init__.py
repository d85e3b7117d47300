"""An installation of real programs, whose published figures are compared with what its visitors saw."""
