//! Reads logs from journald, syslog and buckets.
