"""The costliest data and requests that a tenant can send."""
