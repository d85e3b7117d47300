"""Rules and notifications, compared with Prometheus and Alertmanager."""
