// The dashboard of a Kubernetes cluster, from the agent, or from cAdvisor and kube-state-metrics.

import { datasourceOf } from "../model/edit";
import { dashboard, graph, guide, ranking, redFrom, row, stat } from "./build";

const SCOPE = 'namespace=~"$namespace"';
/** cAdvisor also reports each pod as a whole, and its pause container. */
const CONTAINERS = `{${SCOPE}, container!="", container!="POD"}`;
const POD = "{{namespace}}/{{pod}}";
const MEMORY = `container_memory_working_set_bytes${CONTAINERS}`;
/** A pod that lives between two steps is shown too. A restarted container can have two series. */
const PEAK_MEMORY = `max by (namespace, pod, container) (max_over_time(${MEMORY}[$__rate_interval]))`;
const MEMORY_LIMIT = `kube_pod_container_resource_limits{${SCOPE}, resource="memory"}`;
const RESTARTS = `increase(kube_pod_container_status_restarts_total{${SCOPE}}[$__range])`;
const NO_STATE = "Needs kube-state-metrics or the agent";
const NO_CADVISOR = "No metrics of cAdvisor. Run the agent, or scrape /metrics/cadvisor of each kubelet.";

const byPod = (query: string) => `sum by (namespace, pod) (${query})`;
const byContainer = (query: string) => `max by (namespace, pod, container) (${query})`;
const worst = (query: string) => `sort_desc(topk(8, ${query} > 0))`;
const cpuRate = (name: string) => byPod(`rate(container_cpu_${name}_total${CONTAINERS}[$__rate_interval])`);
const traffic = (direction: string) =>
  `sum(rate(container_network_${direction}_bytes_total{${SCOPE}}[$__rate_interval]))`;
const problems = (title: string, description: string, query: string) =>
  stat({ title, description, queries: { [title]: query }, thresholds: redFrom(1), noValue: NO_STATE });

export const kubernetes = dashboard(
  "Kubernetes",
  "Pods that fail, restart or near their limits, from the agent, or from cAdvisor and kube-state-metrics.",
  [
    {
      name: "namespace",
      label: "Namespace",
      type: "query",
      datasource: datasourceOf("promql"),
      query: 'label_values({__name__=~"kube_pod_status_phase|container_memory_working_set_bytes"}, namespace)',
      multi: true,
      includeAll: true,
      allValue: ".+",
      sort: 1,
    },
  ],
  [
    guide(
      "Whether nodes and pods are healthy, and which pods use the most. The four numbers should be 0.",
      "Find the pod in the lists below, then run `kubectl describe pod` or read its logs.",
    ),
    problems(
      "Nodes not ready",
      "Of the whole cluster. `kubectl describe node` names the condition that fails.",
      // The agent sends the nodes to the operator's tenant, and only this number to the others.
      'sum(1 - kube_node_status_condition{condition="Ready", status="true"}) or max(kube_nodes_not_ready)',
    ),
    problems(
      "Pods pending or failed",
      "A pending pod often lacks a node with room, a volume or its image. Its events say which.",
      `sum(kube_pod_status_phase{${SCOPE}, phase=~"Pending|Failed|Unknown"})`,
    ),
    problems(
      "Replicas unavailable",
      "Of deployments. This is normal during a rollout; if it stays, check the readiness probe.",
      `sum(kube_deployment_status_replicas_unavailable{${SCOPE}})`,
    ),
    problems("Restarts", "Of containers, in the time range. The list below names the pods.", `round(sum(${RESTARTS}))`),
    ranking({
      title: "Restarts by pod",
      description: "Read the last lines before a restart. If there is no error, compare the memory with its limit.",
      queries: { [POD]: worst(`round(${byPod(RESTARTS)})`) },
      noValue: "No restarts reported.",
    }),
    ranking({
      title: "Waiting containers",
      description: "CrashLoopBackOff: read the logs. ImagePullBackOff: check the image's name and the credentials.",
      queries: {
        "{{reason}}: {{pod}}": worst(`sum by (pod, reason) (kube_pod_container_status_waiting_reason{${SCOPE}})`),
      },
      noValue: "No waiting containers reported.",
    }),
    ranking({
      title: "Memory, share of the limit",
      description: "At 100% the container is killed. Raise the limit, or look for a leak.",
      queries: {
        "{{pod}}/{{container}}": worst(`${byContainer(MEMORY)} / ${byContainer(MEMORY_LIMIT)}`),
      },
      unit: "percentunit",
      color: { mode: "thresholds" },
      thresholds: redFrom(0.9),
      noValue: "No memory limits reported.",
    }),
    row("Resources"),
    ...[
      {
        title: "CPU cores",
        description: "The ten busiest pods. Set their requests near what they use.",
        queries: { [POD]: `topk(10, ${cpuRate("usage_seconds")})` },
      },
      {
        title: "Memory",
        description: "The peak working set of the ten largest pods. A line that only rises suggests a leak.",
        queries: { [POD]: `topk(10, ${byPod(PEAK_MEMORY)})` },
        unit: "bytes",
      },
      {
        title: "CPU throttling",
        description: "How often a pod waited because of its CPU limit. If it is slow too, raise the limit.",
        queries: { [POD]: `topk(10, ${cpuRate("cfs_throttled_periods")} / ${cpuRate("cfs_periods")})` },
        unit: "percentunit",
        noValue: "No CPU limits reported.",
      },
      {
        title: "Network",
        description: "The traffic of all pods. Choose one namespace after the other to find the source of a peak.",
        queries: { received: traffic("receive"), sent: traffic("transmit") } as Record<string, string>,
        unit: "Bps",
      },
    ].map((spec) => graph({ width: 12, noValue: NO_CADVISOR, ...spec })),
  ],
);
