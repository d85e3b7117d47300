# What each project of the community gets.
dashboards:
  sites: sites.json
