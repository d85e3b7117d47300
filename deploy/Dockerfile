# The program and its load generator: no shell, no libraries. `deploy/package` gathers what goes in, and builds it.
FROM scratch
# Whom to believe that a server is the object store. Without them the store is not opened, be it by plain HTTP.
COPY ca-certificates.crt /etc/ssl/certs/
COPY licenses /licenses
COPY ouro* /
# A new volume at this place belongs to whom this folder belongs.
COPY --chown=65532:65532 data /data
USER 65532:65532
ENTRYPOINT ["/ouro"]
