/** A real Kubernetes cluster with one node, in namespaces of its own that end with the test process. */
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Program, mustRun, run } from "../programs/process.ts";
import type { RunResult } from "../programs/process.ts";
import { until } from "../programs/until.ts";
import { API_SERVICE_HOST, NODE_HOST, SERVICE_RANGE, configurationFiles } from "./configuration.ts";
import { helmProgram, kubernetesPrograms, pauseArchive } from "./programs.ts";

const NODE_NAME = "node";
const STORAGE_CLASS = "local";
const START_MS_MAX = 300_000;

/**
 * The kubelet writes sysctls that no namespace confines, so plain files hide them. It and containerd also use fixed
 * paths in /run, /var/lib and /var/log, and create cgroups, which belong below this process's own.
 */
const PREPARE = `
for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
  [ -e /proc/sys/$name ] || continue
  cat /proc/sys/$name > "sysctl-\${name##*/}"
  mount --bind "sysctl-\${name##*/}" /proc/sys/$name
done
for path in /run /var/lib /var/log; do mount -t tmpfs none $path; done
grep ' cgroup ' /proc/mounts | while read -r _ path _ options _; do umount $path; mount -t cgroup -o $options none $path; done
mount --make-rshared /
hostname ${NODE_NAME}
ip link set lo up
ip link add name uplink type bridge
ip address add ${NODE_HOST}/24 dev uplink
ip link set uplink up
ip route add default dev uplink
echo 1 > /proc/sys/net/ipv4/ip_forward
echo prepared
while :; do sleep 1000 & wait; done`;

export class Kubernetes {
  readonly dir = mkdtempSync(join(tmpdir(), "millrace-k8s-"));
  /** A command prefix for a client on the node's network, outside every pod. */
  outside: readonly string[] = [];
  #inside: readonly string[] = [];
  #bin = "";
  #helm = "";
  #holder: Program | null = null;
  readonly #services = new Map<string, Program>();

  /** Call `stop` also when this rejects. */
  async start(imageArchives: readonly string[]): Promise<void> {
    const { dir } = this;
    [this.#bin, this.#helm] = [await kubernetesPrograms(), await helmProgram()];
    await this.#writeFiles();
    const namespaces = ["--net", "--mount", "--uts", "--cgroup", "--pid", "--mount-proc", "--kill-child"];
    const command = [
      "setpriv",
      "--pdeathsig",
      "KILL",
      "unshare",
      ...namespaces,
      "sh",
      "-ec",
      `${ownResolver(dir)}\n${PREPARE}`,
    ];
    const holder = (this.#holder = Program.start(command, { cwd: dir }));
    await holder.waitFor(/^prepared/m, START_MS_MAX);
    const target = ["nsenter", "--target", String(holder.pid), "--net"];
    const resolving = `${ownResolver(dir)} && exec "$@"`;
    this.outside = [...target, "unshare", "--mount", "sh", "-c", resolving, "sh"];
    this.#inside = [...target, "--mount", "--uts", "--cgroup", `--pid=/proc/${holder.pid}/ns/pid_for_children`];

    this.#serve("containerd", ["containerd", "--config", `${dir}/containerd.toml`]);
    await this.#startControlPlane();
    for (const archive of [await pauseArchive(), ...imageArchives]) {
      await mustRun([...this.#inside, "ctr", "--namespace", "k8s.io", "images", "import", archive]);
    }
    const paths = [`--root-dir=${dir}/kubelet`, `--cert-dir=${dir}/kubelet`, `--kubeconfig=${dir}/kubeconfig`];
    this.#serveOwn("kubelet", `--config=${dir}/kubelet.json`, `--node-ip=${NODE_HOST}`, ...paths);
    this.#serveOwn("kube-proxy", `--config=${dir}/kube-proxy.json`);
    await this.#until("the node", "wait", "--for=condition=Ready", `node/${NODE_NAME}`, "--timeout=1s");
    await this.#until("the default service account", "get", "serviceaccount/default");
    const annotations = { "storageclass.kubernetes.io/is-default-class": "true" };
    await this.create({
      apiVersion: "storage.k8s.io/v1",
      kind: "StorageClass",
      metadata: { name: STORAGE_CLASS, annotations },
      provisioner: "kubernetes.io/no-provisioner",
      allowVolumeExpansion: true,
    });
  }

  /** Names do not resolve in pods before this call. */
  startDns(): void {
    this.#serveOwn("coredns", "-conf", `${this.dir}/Corefile`);
  }

  /** Stands in for a storage provisioner. */
  async addVolume(claim: string): Promise<void> {
    const path = mkdtempSync(join(this.dir, "volume-"));
    const term = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: [NODE_NAME] }] };
    const spec = {
      capacity: { storage: "1Ti" },
      accessModes: ["ReadWriteOnce"],
      storageClassName: STORAGE_CLASS,
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [term] } },
      claimRef: { namespace: "default", name: claim },
    };
    await this.create({ apiVersion: "v1", kind: "PersistentVolume", metadata: { generateName: "volume-" }, spec });
  }

  async create(object: object): Promise<void> {
    await mustRun(this.kubectlCommand("create", "-f", "-"), { input: JSON.stringify(object) });
  }

  kubectlCommand(...args: readonly string[]): string[] {
    const files = [`--kubeconfig=${this.dir}/kubeconfig`, `--cache-dir=${this.dir}/kubectl`];
    return [...this.outside, join(this.#bin, "kubectl"), ...files, ...args];
  }

  async kubectl(...args: readonly string[]): Promise<string> {
    return (await mustRun(this.kubectlCommand(...args))).stdout;
  }

  helmCommand(...args: readonly string[]): string[] {
    return [...this.outside, "env", `HOME=${this.dir}`, `KUBECONFIG=${this.dir}/kubeconfig`, this.#helm, ...args];
  }

  helm(...args: readonly string[]): Promise<RunResult> {
    return run(this.helmCommand(...args), { timeoutMs: 2 * START_MS_MAX });
  }

  /** Runs a Bash script in `dir`, with `kubectl` and `helm` for this cluster. It ends at the first failure. */
  shell(script: string): Promise<RunResult> {
    const commands = Object.entries({ kubectl: this.kubectlCommand(), helm: this.helmCommand() });
    const functions = commands.map(([name, words]) => `${name}() { ${words.map(Bun.$.escape).join(" ")} "$@"; }`);
    return run(["bash", "-ec", [...functions, script].join("\n")], { cwd: this.dir, timeoutMs: 2 * START_MS_MAX });
  }

  async stop(): Promise<void> {
    const list = [...this.#inside, "ctr", "--namespace", "k8s.io", "containers", "list", "--quiet"];
    const containers = this.#services.has("kubelet") ? (await run(list)).stdout.match(/\w+/g) : null;
    await this.#holder?.kill();
    await Promise.all(Array.from(this.#services.values(), ({ exited }) => exited));
    for (const id of containers ?? []) await removeCgroups(`k8s.io/${id}`);
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 10 });
  }

  async #writeFiles(): Promise<void> {
    const { dir } = this;
    chmodSync(dir, 0o755);
    for (const [name, text] of Object.entries(configurationFiles(dir))) {
      mkdirSync(dirname(join(dir, name)), { recursive: true });
      writeFileSync(join(dir, name), text);
    }
    const names = ["-subj", "/CN=kubernetes", "-addext", `subjectAltName=IP:${NODE_HOST},IP:${API_SERVICE_HOST}`];
    const files = ["-keyout", "api.key", "-out", "api.crt"];
    await mustRun(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", ...names, ...files], { cwd: dir });
  }

  async #startControlPlane(): Promise<void> {
    const { dir } = this;
    // In /run it is in memory, so that it does not compete with the brokers for fsyncs.
    this.#serveOwn("etcd", "--data-dir=/run/etcd");
    this.#serveOwn(
      "kube-apiserver",
      "--etcd-servers=http://127.0.0.1:2379",
      `--advertise-address=${NODE_HOST}`,
      `--service-cluster-ip-range=${SERVICE_RANGE}`,
      `--tls-cert-file=${dir}/api.crt`,
      `--tls-private-key-file=${dir}/api.key`,
      `--token-auth-file=${dir}/tokens.csv`,
      "--authorization-mode=RBAC",
      "--kubelet-preferred-address-types=InternalIP",
      "--service-account-issuer=https://kubernetes.default.svc",
      `--service-account-key-file=${dir}/api.key`,
      `--service-account-signing-key-file=${dir}/api.key`,
    );
    await this.#until("the API server", "get", "--raw=/readyz");
    const shared = [`--kubeconfig=${dir}/kubeconfig`, "--leader-elect=false", "--secure-port=0"];
    const own = [`--root-ca-file=${dir}/api.crt`, `--flex-volume-plugin-dir=${dir}/volume-plugins`];
    this.#serveOwn("kube-controller-manager", ...shared, ...own, "--pvclaimbinder-sync-period=1s");
    this.#serveOwn("kube-scheduler", ...shared);
  }

  #serveOwn(name: string, ...args: readonly string[]): void {
    this.#serve(name, [join(this.#bin, name), ...args]);
  }

  #serve(name: string, command: readonly string[]): void {
    this.#services.set(name, Program.start([...this.#inside, ...command]));
  }

  /** Repeats a kubectl command until it succeeds. */
  #until(what: string, ...args: readonly string[]): Promise<void> {
    return until(what, async () => {
      for (const [name, { hasExited, output }] of this.#services) {
        if (hasExited) throw new Error(`${name} has exited:\n${output.slice(-3_000)}`);
      }
      await Bun.sleep(200);
      return (await run(this.kubectlCommand(...args))).code === 0;
    });
  }
}

/** The machine's name server is out of reach, and Java's SASL client would block on its reverse lookups. */
function ownResolver(dir: string): string {
  return `mount --bind ${dir}/hosts /etc/hosts && mount --bind ${dir}/resolv.conf /etc/resolv.conf`;
}

/** A cgroup outlives the namespace in which it was created. `path` is relative to this process's cgroups. */
async function removeCgroups(path: string): Promise<void> {
  const folders = Array.from(
    readFileSync("/proc/self/cgroup", "utf8").matchAll(/^\d+:(?:name=)?(.*?):(.*)$/gm),
    ([, name, own]) => join("/sys/fs/cgroup", name || "unified", own!, path),
  );
  await run(["rmdir", ...folders]);
}
