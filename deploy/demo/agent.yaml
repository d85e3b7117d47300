# The agent of compose.yaml.
address: http://ouro:3100
tenant: demo

docker:
  relabel_configs:
    # Without this rule, the agent would send the logs of all containers of this machine.
    - {source_labels: [__meta_docker_container_label_demo_application], regex: .+, action: keep}
    - {source_labels: [__meta_docker_container_label_demo_application], target_label: service_name}
    - {source_labels: [__meta_docker_container_label_demo_release], target_label: release}

metrics:
  - job_name: meetup-site
    scrape_interval: 5s
    static_configs: [{targets: ["site:8000"]}]
