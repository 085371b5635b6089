/** The configuration files of a Kubernetes cluster with one node. */
import { hostname } from "node:os";
import { CNI_PLUGINS, PAUSE_IMAGE } from "./programs.ts";

/** These ranges are reserved for documentation (RFC 5737), and no route leads out of the cluster's namespace. */
export const NODE_HOST = "192.0.2.1";
export const POD_RANGE = "198.51.100.0/24";
export const SERVICE_RANGE = "203.0.113.0/24";
export const API_SERVICE_HOST = "203.0.113.1";
export const DNS_TTL_SECONDS = 2;

const TOKEN = "made-up-token";

/** By path below `dir`. */
export function configurationFiles(dir: string): Record<string, string> {
  return {
    hosts: `127.0.0.1 localhost ${hostname()}\n${NODE_HOST} node\n`,
    "resolv.conf": "nameserver 127.0.0.1\n",
    "tokens.csv": `${TOKEN},admin,admin,system:masters\n`,
    kubeconfig: JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      clusters: [
        { name: "test", cluster: { server: `https://${NODE_HOST}:6443`, "certificate-authority": `${dir}/api.crt` } },
      ],
      users: [{ name: "test", user: { token: TOKEN } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
      "current-context": "test",
    }),
    "containerd.toml": `version = 2
root = "${dir}/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${PAUSE_IMAGE}"
restrict_oom_score_adj = true
cni = { bin_dir = "${CNI_PLUGINS}", conf_dir = "${dir}/cni" }
[plugins."io.containerd.internal.v1.opt"]
path = "${dir}/opt"
`,
    "cni/pods.conflist": JSON.stringify({
      cniVersion: "1.0.0",
      name: "pods",
      plugins: [{ type: "ptp", ipam: { type: "host-local", subnet: POD_RANGE, routes: [{ dst: "0.0.0.0/0" }] } }],
    }),
    "kubelet.json": JSON.stringify({
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: "AlwaysAllow" },
      clusterDomain: "cluster.local",
      clusterDNS: [NODE_HOST],
      resolvConf: "",
      cgroupsPerQOS: false,
      enforceNodeAllocatable: [],
      failSwapOn: false,
      oomScoreAdj: 0,
      evictionHard: { "memory.available": "0%" },
      imageGCHighThresholdPercent: 100,
      podLogsDir: `${dir}/pod-logs`,
      volumePluginDir: `${dir}/volume-plugins`,
      syncFrequency: "3s",
    }),
    "kube-proxy.json": JSON.stringify({
      apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
      kind: "KubeProxyConfiguration",
      clientConnection: { kubeconfig: `${dir}/kubeconfig` },
      clusterCIDR: POD_RANGE,
      oomScoreAdj: 0,
      // Zeros leave the machine's connection tracking settings alone.
      conntrack: { maxPerCore: 0, tcpEstablishedTimeout: "0s", tcpCloseWaitTimeout: "0s" },
    }),
    Corefile: `. {
  bind ${NODE_HOST}
  kubernetes cluster.local {
    kubeconfig ${dir}/kubeconfig test
    ttl ${DNS_TTL_SECONDS}
  }
}
`,
  };
}
