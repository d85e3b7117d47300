"""The web interface in Chromium, and the real sites that it shows."""
