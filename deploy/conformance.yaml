# Settings for suites of outside test cases that drive a server over HTTP. They are not settings for production: they
# let a tenant write at any time and use what PromQL calls experimental. `--data` and `--listen` come as flags.
log:
  level: warn                         # thousands of queries that must fail are not worth a line each
limits:
  out_of_order_window: unlimited      # cases load series in any order of time, one tenant a group
  creation_grace: unlimited           # cases have their own clock, which may be ahead of ours
  reject_old: unlimited               # … or start at the epoch
  retention:                          # … and stay readable there
    logs: unlimited
    metrics: unlimited
  max_query_range: unlimited          # queries span from the epoch to now, and some are at negative times
  max_log_rows: 5000                  # the LogQL suite asks for up to 1,000 lines at once
  ingestion_rate: unlimited           # loads come as fast as they can be sent
  query_timeout: 60s                  # a query that hangs fails alone and not with the whole run
  promql_experimental: true           # many cases are about experimental functions
  delayed_name_removal: true          # the recorded answers were made with it
  discover:
    pushes: true                      # the LogQL suite asks for levels of lines that came by Loki's push API
ruler:
  health: {enabled: false}            # the cases are fixed, so their selectors cannot leave out the verdicts
