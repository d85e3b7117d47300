status_pages:
  community:
    title: Example Community
    description: The sites that our volunteers run.
    applications:
      - {tenant: meetups, application: meetup-site, name: Meetups, group: Events}
      - {tenant: meetups, application: conference-site, name: Conference, group: Events}
      - {tenant: meetups, application: accounts, name: Accounts, group: Events}
      - {tenant: packages, application: package-index, name: Package index, group: Packages}
      - {tenant: packages, application: package-search, name: Package search, group: Packages}
      - {tenant: website, application: docs, name: Documentation, group: Website}
      - {tenant: website, application: blog, name: Blog, group: Website}
    panels:
      - tenant: packages
        title: Most downloaded packages
        metric: downloads
        top: {label: download_project, days: 2, limit: 8}
    lookup:
      tenant: packages
      title: Downloads
      metric: downloads
      label: download_project
      breakdowns:
        - {label: download_version, metric: downloads_by_version}
        - {label: download_installer, metric: downloads_by_installer}
        - {label: download_python, metric: downloads_by_python}
        - {label: download_system, metric: downloads_by_system}
    capacity_tenants: [platform]
