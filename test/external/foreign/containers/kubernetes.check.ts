/** Runs the Helm chart and the image in a real Kubernetes, with Kafka's Java clients outside it. The tests build on each other. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { IMAGE, imageArchive, whyNoImage } from "../../../support/containers/image.ts";
import { blocksOf, readPage } from "../../../support/docs/pages.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";
import { DNS_TTL_SECONDS, NODE_HOST } from "../../../support/kubernetes/configuration.ts";
import { Kubernetes } from "../../../support/kubernetes/kubernetes.ts";
import { whyNoKubernetes } from "../../../support/kubernetes/programs.ts";
import { Program, mustRun, run } from "../../../support/programs/process.ts";
import { SteadyLoad } from "../../../support/programs/steady_load.ts";
import { until } from "../../../support/programs/until.ts";

setDefaultTimeout(900_000);

const CHART = join(import.meta.dir, "../../../../deploy/helm");
const WHY_NOT = whyNoImage() ?? whyNoKubernetes() ?? whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: Kubernetes: ${WHY_NOT}`);

const [repository, tag] = IMAGE.split(":");
const AS_ADMIN = ["--command-config", "/run/millrace/client.properties"];
/** kube-proxy updates a service a moment after its pods have changed, and a command connects only once. */
const AT_FIRST_POD = ["--bootstrap-server", "millrace-0.millrace-nodes.default.svc.cluster.local:9092"];
const BASE = {
  image: { repository, tag, pullPolicy: "Never" },
  resources: { requests: { cpu: "10m", memory: "256Mi" } },
};

let cluster: Kubernetes;
let load: SteadyLoad;

const inPod = (pod: string, ...command: string[]) => cluster.kubectl("exec", pod, "-c", "millrace", "--", ...command);
const millrace = (...args: string[]) => inPod("millrace-0", "millrace", ...args, ...AS_ADMIN, ...AT_FIRST_POD);
const upgrade = (...flags: string[]) => cluster.helm("upgrade", "millrace", CHART, "--reuse-values", ...flags);

const logs = (pod: string, text: string) =>
  until(text, async () => (await cluster.kubectl("logs", pod, "-c", "millrace").catch(String)).includes(text));

async function install(name: string, values: object): Promise<void> {
  const file = join(cluster.dir, `${name}.json`);
  writeFileSync(file, JSON.stringify({ ...BASE, ...values }));
  expect(await cluster.helm("install", name, CHART, "--values", file)).toMatchObject({ code: 0 });
}

async function rolledOut(name = "millrace"): Promise<void> {
  await cluster.kubectl("rollout", "status", `statefulset/${name}`, "--timeout=280s");
}

function podsField(path: string): Promise<string> {
  const selector = "--selector=app.kubernetes.io/instance=millrace,app.kubernetes.io/component=node";
  return cluster.kubectl("get", "pods", selector, `--output=jsonpath={.items[*]${path}}`);
}

/** The number of replicas on each node. */
async function replicasByNode(): Promise<Record<number, number>> {
  const { nodes } = JSON.parse(await millrace("cluster", "--json")) as { nodes: { id: number; replicas: number }[] };
  return Object.fromEntries(nodes.map(({ id, replicas }) => [id, replicas]));
}

/** Returns the lines of the manual's code block that has this text. */
function commandsWith(text: string): string[] {
  const blocks = blocksOf(readPage("docs/operate/kubernetes.md"), "text").filter((block) => block.text.includes(text));
  expect(blocks).toHaveLength(1);
  return blocks[0]!.text.trim().split("\n");
}

async function follow(lines: readonly string[]): Promise<void> {
  const { code, stderr } = await cluster.shell(lines.join("\n"));
  expect(code, stderr).toBe(0);
}

/**
 * Creates or replaces the two TLS secrets; the outside one gets the next serial number. The cluster's own certificate
 * stands in for a CA.
 */
async function issueCertificates(serial: number): Promise<void> {
  const read = (name: string) => readFileSync(join(cluster.dir, name), "utf8");
  const issue = async (names: string, number: number) => {
    const subject = ["-subj", "/CN=millrace", "-addext", `subjectAltName=${names}`];
    const signer = ["-CA", "api.crt", "-CAkey", "api.key", "-set_serial", String(number)];
    const files = ["-newkey", "rsa:2048", "-nodes", "-keyout", "tls.key", "-out", "tls.crt"];
    await mustRun(["openssl", "req", "-x509", ...subject, ...signer, ...files], { cwd: cluster.dir });
    return { "tls.crt": read("tls.crt"), "tls.key": read("tls.key") };
  };
  const inside = "DNS:millrace.default.svc.cluster.local,DNS:*.millrace-nodes.default.svc.cluster.local";
  await applySecret("tls", { ...(await issue(inside, serial)), "ca.crt": read("api.crt") });
  await applySecret("outside", await issue(`IP:${NODE_HOST}`, serial + 1));
}

async function applySecret(name: string, stringData: Record<string, string>): Promise<void> {
  const input = JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name }, stringData });
  await mustRun(cluster.kubectlCommand("apply", "-f", "-"), { input });
}

describe.skipIf(WHY_NOT !== null)("the chart in Kubernetes", () => {
  beforeAll(async () => {
    cluster = new Kubernetes();
    await cluster.start([await imageArchive()]);
    await cluster.kubectl("label", "node/node", "topology.kubernetes.io/zone=zone-a");
    await issueCertificates(1);
    symlinkSync(join(CHART, ".."), join(cluster.dir, "deploy"));
    await applySecret("users", { admin: 'a "quoted" \\ $(password)\n', "app.1": "made-up" });
  }, 1_800_000);
  afterAll(async () => {
    await cluster.stop();
    await Program.killAll();
  });

  test("the last pod starts first, and names resolve late", async () => {
    const store = join(cluster.dir, "store");
    mkdirSync(store);
    await mustRun(["chown", "1000", store]);
    await install("millrace", {
      rollingUpdate: { minReadySeconds: DNS_TTL_SECONDS + 1 },
      racks: { enabled: true },
      tls: { secretName: "tls" },
      sasl: { secretName: "users", acls: true },
      external: { type: "NodePort", tlsSecretName: "outside" },
      registry: { enabled: true },
      zookeeper: { enabled: true },
      tieredStorage: { url: "/store" },
      extraVolumes: [{ name: "store", hostPath: { path: store } }],
      extraVolumeMounts: [{ name: "store", mountPath: "/store" }],
      properties: { "offsets.topic.num.partitions": 5 },
    });
    await cluster.addVolume("data-millrace-2");
    const probe = (path: string) => inPod("millrace-2", "curl", "--silent", `127.0.0.1:9644${path}`).catch(String);
    await until("liveness", async () => (await probe("/livez")).includes('"ok"'));
    await until("the reason", async () => (await probe("/readyz")).includes("waits until a quorum exists"));
    for (const id of [1, 0]) await cluster.addVolume(`data-millrace-${id}`);
    await until("all pods", async () => (await podsField(".status.phase")) === "Running Running Running");
    cluster.startDns();
    await rolledOut();
    expect(await podsField(".status.containerStatuses[0].restartCount")).toBe("0 0 0");
  });

  test("racks, metrics, the schema registry and the ZooKeeper port, with no setting ignored", async () => {
    expect(await millrace("broker-api-versions")).toContain("rack: zone-a");
    const get = (path: string) => inPod("millrace-1", "curl", "--silent", "--fail", `millrace:9644${path}`);
    expect(await get("/metrics")).toContain("kafka_brokers 3");
    const curl = ["curl", "--silent", "--insecure", "--user", "app.1:made-up", "https://millrace:8081/config"];
    expect(await inPod("millrace-1", ...curl)).toBe('{"compatibilityLevel":"BACKWARD"}');
    await until("no problems", async () => (await get("/health")).includes('"problems":[]'));
    const srvr = () => inPod("millrace-1", "sh", "-c", "echo srvr | nc -w 5 millrace-2.millrace-nodes 2181");
    await until("a ZooKeeper quorum", async () => /Mode: (leader|follower)/.test(await srvr()));
  });

  test("outside clients write and read with their own certificate, SASL and ACLs", async () => {
    await millrace("topics", "--create", "--topic", "orders", "--partitions", "10");
    const permissions = ["--producer", "--consumer", "--topic", "orders", "--group", "g"];
    await millrace("acls", "--add", "--allow-principal", "User:app.1", ...permissions);
    const properties = `security.protocol=SASL_SSL
      sasl.mechanism=PLAIN
      sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="app.1" password="made-up";
      ssl.truststore.type=PEM
      ssl.truststore.location=${cluster.dir}/api.crt`;
    const servers = [31090, 31091, 31092].map((port) => `${NODE_HOST}:${port}`).join();
    load = await SteadyLoad.start(cluster.dir, servers, "orders", { prefix: cluster.outside, properties });
    await load.goesOn();
    await load.goesOn();
  });

  test("the manual's repair under load reaches a broken first pod, and only then updates the others", async () => {
    const uids = async () => (await podsField(".metadata.uid")).split(" ");
    const before = await uids();
    await inPod("millrace-0", "chmod", "0", "/var/lib/millrace/data");
    await cluster.kubectl("delete", "pod/millrace-0");
    await logs("millrace-0", "check the disk, and the user and group in podSecurityContext");
    await until(
      "no pod is ready",
      async () => !(await podsField(".status.containerStatuses[0].ready")).includes("true"),
    );
    const [, ...healthy] = await uids();
    const fix = { podSecurityContext: { fsGroupChangePolicy: "Always" }, properties: { "log.retention.hours": 24 } };
    writeFileSync(join(cluster.dir, "fix.yaml"), JSON.stringify(fix));
    const commands = commandsWith("fix.yaml");
    await follow(commands.slice(0, 1));
    const generations = "--output=jsonpath={.metadata.generation} {.status.observedGeneration}";
    await until("the StatefulSet's controller", async () =>
      /^(\d+) \1$/.test(await cluster.kubectl("get", "statefulset/millrace", generations)),
    );
    expect([await podsField(".metadata.deletionTimestamp"), (await uids()).slice(1)]).toEqual(["", healthy]);
    await follow(commands.slice(1, 3));
    expect((await uids()).slice(1)).toEqual(healthy);
    const startMs = Date.now();
    await follow(commands.slice(3));
    expect(await podsField(".spec.securityContext.fsGroupChangePolicy")).toBe("Always Always Always");
    await load.goesOn();
    expect((await uids()).filter((uid) => before.includes(uid))).toEqual([]);
    console.error(
      `rolling update: a partition went at most ${load.longestGapMs(startMs)} ms without an acknowledgement`,
    );
  });

  test("3 to 5 to 3 nodes moves the replicas, and restarts no other pod", async () => {
    const before = await podsField(".metadata.uid");
    // Without volumes the new pods are pending, so the first attempt is interrupted.
    const attempt = Program.start(
      cluster.helmCommand("upgrade", "millrace", CHART, "--reuse-values", "--set=replicas=5"),
    );
    await until("five pods", async () => (await podsField(".status.phase")).split(" ").length === 5);
    await attempt.stop();
    expect((await upgrade("--no-hooks")).stderr).toContain("an upgrade to 5 replicas did not complete");
    for (const id of [3, 4]) await cluster.addVolume(`data-millrace-${id}`);
    await rolledOut();
    await follow(commandsWith("replicas=5").slice(0, 1));
    const grown = await replicasByNode();
    expect(Object.keys(grown)).toHaveLength(5);
    expect(Math.min(...Object.values(grown))).toBeGreaterThan(4);
    await load.goesOn();
    await follow(commandsWith("replicas=5").slice(1));
    // Ten partitions of orders, five of the offsets topic, and _schemas.
    expect(await replicasByNode()).toEqual({ 0: 16, 1: 16, 2: 16 });
    await until("the removed pods are gone", async () => (await podsField(".metadata.uid")) === before);
    await load.goesOn();
  });

  test("1 to 2 to 1 brokers in a pod moves the replicas, and keeps those of a partition in different pods", async () => {
    const expectApart = async (): Promise<void> => {
      const lists = (await millrace("topics", "--describe")).match(/(?<=Replicas: )[\d,]+/g)!;
      const pods = lists.map((list) => list.split(",").map((id) => Number(id) % 1000));
      expect(pods.map((each) => [...new Set(each)].sort())).toEqual(pods.map(() => [0, 1, 2]));
    };
    const untilReplicas = (what: string, isWanted: (counts: number[]) => boolean): Promise<void> =>
      until(what, async () => isWanted(Object.values(await replicasByNode().catch(() => ({})))));
    const [raise, lower] = commandsWith("brokersPerPod=2");
    await follow([raise!]);
    await rolledOut();
    await untilReplicas("six brokers share the replicas", (counts) => counts.length === 6 && Math.min(...counts) > 4);
    await until("the moves have ended", async () => !(await millrace("reassign", "--list")).includes("orders"));
    await millrace("topics", "--create", "--topic", "apart", "--partitions", "12", "--replication-factor", "3");
    await expectApart();
    await millrace("topics", "--delete", "--topic", "apart");
    await load.goesOn();
    expect(await inPod("millrace-1", "curl", "--silent", "127.0.0.1:9644/metrics")).toContain('broker_id="1001"');
    expect((await upgrade("--set=replicas=4,brokersPerPod=3")).stderr).toContain("in separate upgrades");
    for (const [replicas, ids] of [
      [4, "0,1,2,3,1000,1001,1002,1003"],
      [3, "0,1,2,1000,1001,1002"],
    ]) {
      expect(await upgrade(`--set=replicas=${replicas}`)).toMatchObject({ code: 0 });
      expect(Object.keys(await replicasByNode()).join()).toBe(ids as string);
    }
    await expectApart();
    await follow([lower!]);
    await rolledOut();
    await untilReplicas("the surplus brokers are gone", (counts) => counts.length === 3);
    expect(await replicasByNode()).toEqual({ 0: 16, 1: 16, 2: 16 });
    expect(await podsField(".status.containerStatuses[0].restartCount")).toBe("0 0 0");
    await load.goesOn();
  });

  test("while a node is missing, no other is evicted or upgraded, and it returns with an empty disk", async () => {
    await cluster.kubectl("delete", "pvc/data-millrace-1", "pod/millrace-1");
    const allowed = () => cluster.kubectl("get", "pdb/millrace", "--output=jsonpath={.status.currentHealthy}");
    await until("no pod is ready", async () => (await allowed()) === "0");
    const input = JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name: "millrace-0" } });
    const evict = ["create", "--raw=/api/v1/namespaces/default/pods/millrace-0/eviction", "-f", "-"];
    expect((await run(cluster.kubectlCommand(...evict), { input })).stderr).toContain("disruption budget");
    const refused = await upgrade("--set=podLabels.next=yes");
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("no node can stop safely now") });
    await load.goesOn();
    await cluster.addVolume("data-millrace-1");
    await until("every pod is ready", async () => (await allowed()) === "3");
  });

  test("the manual's commands grow the volumes, and restart no pod", async () => {
    const before = await podsField(".metadata.uid");
    expect((await upgrade("--set=persistence.size=50Gi")).stderr).toContain("Growing the volumes");
    await follow(commandsWith("persistence.size"));
    await rolledOut();
    const claims = [0, 1, 2].map((id) => `pvc/data-millrace-${id}`);
    const sizes = await cluster.kubectl(
      "get",
      "statefulset/millrace",
      ...claims,
      "--output=jsonpath={..requests.storage}",
    );
    expect([sizes, await podsField(".metadata.uid")]).toEqual(["50Gi 50Gi 50Gi 50Gi", before]);
  });

  test("no acknowledged record is lost", async () => {
    expect((await load.end()).length).toBeGreaterThan(1_000);
  });

  test("renewed certificates are served without a restart, each on its own listeners", async () => {
    await issueCertificates(0x4242);
    const pod = await cluster.kubectl("get", "pod/millrace-0", "--output=jsonpath={.status.podIP}");
    for (const [address, serial] of [
      [`${pod}:9092`, 4242],
      [`${NODE_HOST}:31090`, 4243],
    ]) {
      const served = `openssl s_client -connect ${address} </dev/null | openssl x509 -noout -serial`;
      await until(`the new certificate at ${address}`, async () => {
        await Bun.sleep(500);
        return (await run([...cluster.outside, "sh", "-c", served])).stdout === `serial=${serial}\n`;
      });
    }
  });

  test("what a rolling update cannot change is refused", async () => {
    expect((await upgrade("--set=controllers=1")).stderr).toContain("controllers is 3 in the running cluster");
    expect((await upgrade("--set=replicas=2")).stderr).toContain("the cluster has 3 controllers");
    expect((await upgrade("--set=tls.secretName=")).stderr).toContain("uninstall the release");
  });

  test("a single node without security, under any user id, gets a second broker", async () => {
    for (const id of [0, 1]) await cluster.addVolume(`data-one-millrace-${id}`);
    await install("one", { replicas: 1, podSecurityContext: { runAsUser: 1000670000, fsGroup: 1000670000 } });
    await cluster.kubectl(
      "wait",
      "statefulset/one-millrace",
      "--for=jsonpath={.status.readyReplicas}=1",
      "--timeout=280s",
    );
    const shell = (text: string) => inPod("one-millrace-0", "sh", "-c", `${text} ${AS_ADMIN.join(" ")}`);
    await until("the service", async () => (await shell("millrace cluster").catch(String)).includes("in service"));
    await shell("millrace topics --create --topic t --partitions 4");
    await shell("seq 4 | millrace produce --topic t");
    expect(await cluster.helm("upgrade", "one", CHART, "--reuse-values", "--set=replicas=2")).toMatchObject({
      code: 0,
    });
    expect(await shell("millrace topics --describe --topic t")).toContain("Leader: 1");
    // While the volumes grow there is no StatefulSet, and three replicas would otherwise mean three controllers.
    await cluster.kubectl("delete", "statefulset/one-millrace", "--cascade=orphan");
    const again = ["upgrade", "one", CHART, "--reuse-values", "--no-hooks"];
    const planned = await cluster.helm(...again, "--set=replicas=3", "--dry-run=server");
    expect(planned.stdout).toContain("This cluster has one controller");
    expect(await cluster.helm(...again)).toMatchObject({ code: 0 });
    expect((await shell("millrace consume --topic t --from-beginning --exit-at-end")).split("\n").sort().join("")).toBe(
      "1234",
    );
  });

  test("its volumes are refused under other settings, and the advice brings its records back", async () => {
    const reinstall = async (values: object) => {
      await cluster.helm("uninstall", "one", "--wait");
      await cluster.kubectl(
        "wait",
        "--for=delete",
        "pods",
        "--selector=app.kubernetes.io/instance=one",
        "--timeout=280s",
      );
      await install("one", {
        replicas: 3,
        podSecurityContext: { runAsUser: 1000670000, fsGroup: 1000670000 },
        ...values,
      });
    };
    await cluster.addVolume("data-one-millrace-2");
    await reinstall({ clusterId: "MkU3OEVBNTcwNTJENDM2Qg" });
    await logs("one-millrace-0", "install it with clusterId=");
    await logs("one-millrace-2", "this controller is empty");
    await reinstall({});
    await logs("one-millrace-1", "install it with controllers=1");
    await reinstall({ controllers: 1 });
    await rolledOut("one-millrace");
    const consume = ["consume", "--topic", "t", "--from-beginning", "--exit-at-end", ...AS_ADMIN];
    expect((await inPod("one-millrace-2", "millrace", ...consume)).split("\n").sort().join("")).toBe("1234");
    await cluster.helm("uninstall", "one");
  });

  test("after the loss of two volumes, the manual's recovery keeps the records", async () => {
    const replace = async (...ids: number[]) => {
      await cluster.kubectl("delete", ...ids.flatMap((id) => [`pvc/data-millrace-${id}`, `pod/millrace-${id}`]));
      for (const id of ids) await cluster.addVolume(`data-millrace-${id}`);
    };
    const consume = () => millrace("consume", "--topic", "orders", "--from-beginning", "--exit-at-end");
    const before = (await consume()).split("\n").sort();
    await replace(1, 2);
    await logs("millrace-1", "millrace-0.millrace-nodes.default.svc.cluster.local:9644 has data");
    await follow(commandsWith("quorum rescue"));
    await rolledOut();
    expect((await consume()).split("\n").sort()).toEqual(before);
  });
});
