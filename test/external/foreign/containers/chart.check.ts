/** Lints and renders the Helm chart, for the values that the check in a real Kubernetes does not run. */
import { beforeAll, describe, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseNodeIds, selectNodes } from "../../../../engine/tools/admin/cluster/node_ids.ts";
import { helmProgram, whyNoHelm } from "../../../support/kubernetes/programs.ts";
import { mustRun, run } from "../../../support/programs/process.ts";
import type { RunResult } from "../../../support/programs/process.ts";

const ROOT = join(import.meta.dir, "../../../..");
const CHART = join(ROOT, "deploy/helm");
const WHY_NOT = whyNoHelm();
if (WHY_NOT !== null) console.error(`skipped: the Helm chart: ${WHY_NOT}`);

let helm: string;
const template = (...values: string[]) =>
  run([
    helm,
    "template",
    "log",
    CHART,
    '--set-json=image.repository="r"',
    ...values.map((value) => `--set-json=${value}`),
  ]);

/** The rendered objects by "KIND NAME". */
async function render(...values: string[]): Promise<Record<string, unknown>> {
  return objectsOf(await template(...values));
}

function objectsOf({ stderr, stdout }: RunResult): Record<string, unknown> {
  expect(stderr).toBe("");
  const objects = Bun.YAML.parse(stdout) as ({ kind: string; metadata: { name: string } } | null)[];
  return Object.fromEntries(objects.flatMap((each) => (each ? [[`${each.kind} ${each.metadata.name}`, each]] : [])));
}

/** Renders a chart that has this one as each of `dependencies`. */
async function templateParent(dependencies: readonly object[], values: object, ...flags: string[]): Promise<RunResult> {
  const parent = mkdtempSync(join(tmpdir(), "millrace-parent-"));
  try {
    cpSync(CHART, join(parent, "charts/millrace"), { recursive: true });
    const listed = dependencies.map((each) => ({ name: "millrace", version: "*", ...each }));
    const chart = { apiVersion: "v2", name: "app", version: "1.0.0", dependencies: listed };
    writeFileSync(join(parent, "Chart.yaml"), JSON.stringify(chart));
    writeFileSync(join(parent, "values.yaml"), JSON.stringify(values));
    return await run([helm, "template", "app", parent, ...flags]);
  } finally {
    rmSync(parent, { recursive: true });
  }
}

const IMAGE = { image: { repository: "r" } };

describe.skipIf(WHY_NOT !== null)("the Helm chart", () => {
  beforeAll(async () => void (helm = await helmProgram()), 900_000);

  test("passes the linter, and has the package's version", async () => {
    await mustRun([helm, "lint", "--strict", CHART, "--set=image.repository=r"]);
    const { version } = (await Bun.file(join(ROOT, "package.json")).json()) as { version: string };
    expect(Bun.YAML.parse(await Bun.file(join(CHART, "Chart.yaml")).text())).toMatchObject({ appVersion: version });
  });

  test("scaling leaves the pod template as it is", async () => {
    const [three, five] = [await render(), await render("replicas=5")].map((all) => all["StatefulSet log-millrace"]);
    expect(five).toMatchObject({ spec: { ...(three as { spec: object }).spec, replicas: 5 } });
  });

  test("a pod sizes itself for its memory request, unless it has a limit", async () => {
    const memoryOf = async (...values: string[]) => {
      const text = JSON.stringify((await render(...values))["StatefulSet log-millrace"]);
      return [/"requests":\{[^}]*"memory":"(\w+)"/.exec(text)?.[1], text.includes("MILLRACE_MEMORY_BYTES")];
    };
    expect(await memoryOf()).toEqual(["512Mi", true]);
    expect(await memoryOf("brokersPerPod=3")).toEqual(["1536Mi", true]);
    expect(await memoryOf('resources.requests.memory="4Gi"')).toEqual(["4Gi", true]);
    expect(await memoryOf('resources.limits.memory="300Mi"')).toEqual(["256Mi", false]);
  });

  test("further brokers get their ports, and replace the pods", async () => {
    const external = 'external={"type":"NodePort","allowAnonymous":true}';
    const one = await render(external);
    const two = await render(external, "brokersPerPod=2");
    const ports = [
      { name: "kafka", port: 9094, nodePort: 31092 },
      { name: "kafka-2", port: 9194, nodePort: 31192 },
    ];
    expect(two["Service log-millrace-2-external"]).toHaveProperty("spec.ports", ports);
    const internal = expect.arrayContaining([{ name: "internal-2", port: 9191 }]);
    expect(two["Service log-millrace-nodes"]).toHaveProperty("spec.ports", internal);
    expect(two["StatefulSet log-millrace"]).not.toEqual(one["StatefulSet log-millrace"]);
    for (const [at, objects] of [one, two].entries()) {
      const count = expect.stringContaining(`\nmachine.brokers=${at + 1}\n`);
      expect(objects["ConfigMap log-millrace"]).toHaveProperty(["data", "server.properties"], count);
    }
  });

  test("properties keep their text", async () => {
    const properties = { "log.retention.ms": 604800000, "log.cleaner.min.cleanable.ratio": 0.25, rule: "a\\b\nc" };
    const { data } = (await render(`properties=${JSON.stringify(properties)}`))["ConfigMap log-millrace"] as {
      data: { "server.properties": string };
    };
    expect(data["server.properties"].split("\n")).toEqual(
      expect.arrayContaining(["log.retention.ms=604800000", "log.cleaner.min.cleanable.ratio=0.25", "rule=a\\\\b\\nc"]),
    );
  });

  test("load balancers, a PodMonitor and a store on S3", async () => {
    const objects = await render(
      'external={"type":"LoadBalancer","domain":"example.org","allowAnonymous":true}',
      "metrics.podMonitor.enabled=true",
      'tieredStorage={"url":"s3://bucket/log","secretName":"s3"}',
    );
    expect(objects["Service log-millrace-2-external"]).toMatchObject({
      metadata: { annotations: { "external-dns.alpha.kubernetes.io/hostname": "log-millrace-2.example.org" } },
      spec: { type: "LoadBalancer" },
    });
    expect(objects).toHaveProperty(["PodMonitor log-millrace"]);
    const container = {
      args: expect.arrayContaining(["--remote=s3://bucket/log"]),
      env: expect.arrayContaining([{ name: "EXTERNAL_HOST", value: "$(POD_NAME).example.org" }]),
      envFrom: [{ secretRef: { name: "s3" } }],
    };
    expect(objects["StatefulSet log-millrace"]).toMatchObject({
      spec: { template: { spec: { containers: [container] } } },
    });
  });

  test("outside clients can have TLS when the others have none", async () => {
    const objects = await render('external={"type":"NodePort","allowAnonymous":true,"tlsSecretName":"outside"}');
    const protocols = "map=CLIENT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:SSL\n";
    expect(objects["ConfigMap log-millrace"]).toMatchObject({
      data: { "server.properties": expect.stringContaining(protocols) },
    });
  });

  test("passwords from outside need TLS, or a decision to do without", async () => {
    const values = ['sasl.secretName="users"', 'external.type="NodePort"'];
    expect(await template(...values)).toMatchObject({ code: 1, stderr: expect.stringContaining("in the clear") });
    for (const remedy of ['tls.secretName="tls"', 'external.tlsSecretName="tls"', "external.allowPlaintext=true"]) {
      expect(await render(...values, remedy)).toHaveProperty(["StatefulSet log-millrace"]);
    }
  });

  test("the znodes of a cluster with TLS need users, or a decision to do without", async () => {
    const values = ['tls.secretName="tls"', "zookeeper.enabled=true"];
    expect(await template(...values)).toMatchObject({ code: 1, stderr: expect.stringContaining("the znodes") });
    for (const remedy of ['sasl.secretName="users"', "zookeeper.allowAnonymous=true"]) {
      expect(await render(...values, remedy)).toHaveProperty(["StatefulSet log-millrace"]);
    }
  });

  test("the pods and their PodMonitor share the metrics token", async () => {
    const objects = await render('metrics={"tokenSecretName":"scrape","podMonitor":{"enabled":true}}');
    const key = { name: "scrape", key: "token" };
    const env = expect.arrayContaining([{ name: "MILLRACE_METRICS_TOKEN", valueFrom: { secretKeyRef: key } }]);
    expect(objects).toMatchObject({
      "PodMonitor log-millrace": { spec: { podMetricsEndpoints: [{ authorization: { credentials: key } }] } },
      "StatefulSet log-millrace": { spec: { template: { spec: { containers: [{ env }] } } } },
    });
  });

  test.each([
    ["1.27.0", 35],
    ["v1.33.4-eks-1", 35],
    ["1.34.0", undefined],
  ])("in Kubernetes %s the readiness probe begins after %p s", async (version, seconds) => {
    const flags = ["--set=image.repository=r", `--kube-version=${version}`];
    const set = objectsOf(await run([helm, "template", "log", CHART, ...flags]))["StatefulSet log-millrace"];
    const { spec } = set as { spec: { template: { spec: { containers: { readinessProbe: object }[] } } } };
    expect(Reflect.get(spec.template.spec.containers[0]!.readinessProbe, "initialDelaySeconds")).toBe(seconds);
  });

  test("a paused update replaces no pod", async () => {
    expect((await render("rollingUpdate.paused=true"))["StatefulSet log-millrace"]).toHaveProperty(
      "spec.updateStrategy",
      { type: "OnDelete" },
    );
  });

  test.each([true, false])("a parent chart's condition or tag is %p", async (isOn) => {
    const dependency = { alias: "log", condition: "log.enabled", tags: ["kafka"] };
    const byCondition = { log: { ...IMAGE, enabled: isOn }, global: { imageRegistry: "example.org" } };
    for (const values of [byCondition, { log: IMAGE, tags: { kafka: isOn } }]) {
      const { code, stderr, stdout } = await templateParent([dependency], values);
      expect([code, stderr, stdout.includes("serviceName: app-millrace-nodes")]).toEqual([0, "", isOn]);
    }
  });

  test("the upgrade of a parent chart that turns it on runs no job that needs a cluster", async () => {
    const { stdout } = await templateParent([{}], { millrace: IMAGE }, "--is-upgrade");
    expect(stdout.match(/(?<=helm.sh\/hook: ).*/g)!.sort()).toEqual(["post-rollback", "pre-rollback"]);
  });

  test("two aliases do not select each other's pods", async () => {
    const aliases = [{ alias: "one" }, { alias: "two" }];
    const mixed = await templateParent(aliases, { one: IMAGE, two: { ...IMAGE, fullnameOverride: "two" } });
    expect(mixed.stderr).toContain("give the new one a nameOverride");
    const objects = objectsOf(await templateParent(aliases, { one: IMAGE, two: { ...IMAGE, nameOverride: "two" } }));
    expect(objects).toMatchObject({
      "Service app-millrace": { spec: { selector: { "app.kubernetes.io/name": "millrace" } } },
      "Service app-two": { spec: { selector: { "app.kubernetes.io/name": "two" } } },
    });
  });

  test.each([
    ['external.tlsSecretName="outside"', "set external.type"],
    ["replicaCount=5", "replicaCount"],
    ['image.repository=""', "set image.repository"],
    ["controllers=5", "set replicas to at least"],
    ['properties={"listeners":"A://:1"}', "the chart sets listeners"],
    ['properties={"log.flush.interval.messages":9223372036854775807}', "put its value in quotes"],
    ['brokersPerPod="auto"', "brokersPerPod"],
    ['properties={"machine.brokers":2}', "set brokersPerPod instead"],
    ['extraArgs=["--brokers=2"]', "set brokersPerPod instead"],
    ['extraEnv=[{"name":"KAFKA_MACHINE_BROKERS","value":"2"}]', "set brokersPerPod instead"],
    ['properties={"machine.name":"a"}', "the chart sets machine.name"],
    ["sasl.acls=true", "set sasl.secretName"],
    ['external.type="NodePort"', "anybody outside Kubernetes"],
    ['external.domain="example.org"', "go together"],
    ['tieredStorage.secretName="s3"', "set tieredStorage.url"],
  ])("refuses %s", async (value, advice) => {
    expect(await template(value)).toMatchObject({ code: 1, stderr: expect.stringContaining(advice) });
  });
});

test("the jobs drain removed pods and surplus brokers, and unregister only the pods", async () => {
  const known = [0, 2, 3, 1000, 1002, 1003, 2000, 2003];
  const selectedBy = async (name: string): Promise<number[][]> => {
    const scripts = ["node-ids.sh", name].map((each) => readFileSync(join(CHART, "scripts", each), "utf8"));
    const stubs = 'exit_at_first_install() { :; }; millrace() { echo "$@"; }\n';
    const env = { REPLICAS: "3", BROKERS_PER_POD: "2", HAS_GROWN: "true" };
    const { stdout } = await mustRun(["bash", "-c", stubs + scripts.join("")], { env });
    return stdout.match(/\d+\.\.\S*/g)!.map((ids) => selectNodes(parseNodeIds([ids], ids), known));
  };
  expect(await selectedBy("drain.sh")).toEqual([[3, 1003, 2000, 2003]]);
  expect(await selectedBy("balance.sh")).toEqual([
    [3, 1003, 2003],
    [0, 2, 1000, 1002, 2000],
  ]);
});

test("a pod does not take a volume that it cannot search for an unused one", async () => {
  const root = mkdtempSync(join(tmpdir(), "millrace-pod-"));
  try {
    for (const folder of ["etc/config", "run", "var/lib/data"]) mkdirSync(join(root, folder), { recursive: true });
    for (const name of ["server.properties", "maintenance"]) writeFileSync(join(root, "etc/config", name), "");
    writeFileSync(join(root, "etc/config/replicas"), "1");
    writeFileSync(join(root, "var/lib/data/meta.properties"), "cluster.id=other\n");
    const scripts = ["common.sh", "start.sh"].map((name) => readFileSync(join(CHART, "scripts", name), "utf8"));
    const moved = scripts.join("").replaceAll(/(\/etc|\/run|\/var\/lib)\/millrace/g, `${root}$1`);
    const names = { POD_NAME: "n-0", NODES_DOMAIN: "test", BOOTSTRAP: "127.0.0.1:9092" };
    const env = { ...names, PROTOCOL: "PLAINTEXT", CONTROLLERS: "1", CLUSTER_ID: "ours" };
    // Permissions would not stop root, so a function stands in for the failure.
    const { code, stderr } = await run(["bash", "-c", `find() { return 1; }; exec() { :; }\n${moved}`], { env });
    expect([code, stderr]).toEqual([1, expect.stringContaining("cannot be read")]);
    expect(readdirSync(join(root, "var/lib"))).toEqual(["data"]);
  } finally {
    rmSync(root, { recursive: true });
  }
});
