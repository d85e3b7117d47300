# Counts the downloads of a package index from the lines of PyPI's CDN. docs/guides/downloads.md explains it.
# Change the selector if these lines have other labels.
#
# Each rule has one label beside the project. A rule with all of them would have nearly a series for each line.
# `offset 1ns` puts the lines of 00:00:00 into the day that begins, as a warehouse does.
groups:
  - name: downloads
    interval: 1d
    exact: true
    rules:
      - record: downloads
        expr: |
          sum by (download_project) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_version
        expr: |
          sum by (download_project, download_version) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_type
        expr: |
          sum by (download_project, download_type) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_country
        expr: |
          sum by (download_project, download_country) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_installer
        expr: |
          sum by (download_project, download_installer) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_python
        expr: |
          sum by (download_project, download_python) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_system
        expr: |
          sum by (download_project, download_system) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_ci
        expr: |
          sum by (download_project, download_ci) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
      - record: downloads_by_mirror
        expr: |
          sum by (download_project, download_mirror) (
            count_over_time({service_name="downloads"} | classify | download_kind="file" [1d] offset 1ns))
