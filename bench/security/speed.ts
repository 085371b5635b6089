/** Measures request rate with ACLs, TLS throughput and handshakes, and startup time with TLS and SCRAM. */
import { Operation, PatternType, Permission, ResourceType } from "../../engine/core/model/acl.ts";
import { createAclsRequest, createAclsResponse } from "../../engine/core/wire/api/30_create_acls.ts";
import { connectAt } from "../../test/support/broker/secured.ts";
import { deleteTopic } from "../load/admin.ts";
import { touchMemory } from "../load/machine.ts";
import type { Measured } from "../load/measurement.ts";
import { newDir, removeDir, startMillrace } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";
import { KEYS, SLICE_MS, brokerOptions, inPairs, load, newTopic, startSecured } from "./sides.ts";
import type { Properties, Run, Side } from "./sides.ts";
import { median } from "../../engine/tools/bench/statistics.ts";

const OF_REQUESTS = ["requestsPerSecond", "cpuUsPerRequest"] as const;
const OF_BYTES = ["megabytesPerSecond", "cpuSecondsPerGib"] as const;
const ACLS = 10_000;
const FETCHED = { "batch-bytes": 1024 * 1024, batches: 64 };
const STARTS_A_ROUND = 3;

function plainSide(name: string, target: Target): Side {
  return { name, target, port: target.port };
}

async function produce(side: Side, settings: Readonly<Record<string, number>>) {
  const topic = await newTopic(side.target);
  touchMemory(SLICE_MS);
  const measured = await load(side, { mode: "produce", topic, ...settings });
  await deleteTopic(side.target.port, topic);
  return measured;
}

export async function acls(run: Run): Promise<void> {
  const guarded = await startMillrace(
    brokerOptions(run, { authorizer: "acl", "allow.everyone.if.no.acl.found": "true" }),
  );
  const open = await startMillrace(brokerOptions(run, {}));
  const creations = Array.from({ length: ACLS }, (_, at) => ({
    resourceType: ResourceType.TOPIC,
    resourceName: `load-${at}`,
    resourcePatternType: PatternType.LITERAL,
    principal: "User:ANONYMOUS",
    host: "*",
    operation: Operation.ALL,
    permissionType: Permission.ALLOW,
  }));
  const admin = await connectAt(guarded.port, {});
  const { results } = await admin.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
  if (results.some(({ errorCode }) => errorCode !== 0)) throw new Error("the ACLs were not created");
  admin.close();
  const sides = [plainSide("ACLs", guarded), plainSide("none", open)];
  await inPairs(run, { row: "one record a request", metrics: OF_REQUESTS }, sides, (side) =>
    produce(side, { "batch-bytes": 170, "value-bytes": 100, connections: 10, "in-flight": 5 }),
  );
  await Promise.all([guarded.stop(), open.stop()]);
}

async function withTls(run: Run, work: (sides: readonly Side[]) => Promise<void>): Promise<void> {
  const sides: Side[] = [];
  for (const name of run.hasKafka ? (["millrace", "kafka"] as const) : (["millrace"] as const)) {
    const target = await startSecured(run, name, "SSL");
    sides.push({ name, target, port: target.securedPort });
  }
  await work(sides);
  await Promise.all(sides.map(({ target }) => target.kill()));
}

export function tls(run: Run): Promise<void> {
  return withTls(run, async (encrypted) => {
    const sides = [...encrypted, plainSide("plain", encrypted[0]!.target)];
    const topics = new Map<Target, string>();
    for (const { target } of encrypted) {
      const topic = await newTopic(target);
      await load({ target, port: target.port }, { mode: "produce", topic, ...FETCHED, count: FETCHED.batches });
      topics.set(target, topic);
    }
    await inPairs(run, { row: "TLS, fetch 1 MiB", metrics: OF_BYTES }, sides, (side) =>
      load(side, { mode: "fetch", topic: topics.get(side.target)!, ...FETCHED }),
    );
    await inPairs(run, { row: "TLS, produce 256 KiB", metrics: OF_BYTES }, sides, (side) =>
      produce(side, { "batch-bytes": 256 * 1024, "in-flight": 5 }),
    );
  });
}

export function handshakes(run: Run): Promise<void> {
  return withTls(run, async (sides) => {
    for (const [resume, row] of ["new handshakes", "resumed handshakes"].entries()) {
      const shares: Record<string, number> = {};
      await inPairs(run, { row, metrics: OF_REQUESTS }, sides, async (side) => {
        const measured = await load(side, { resume, "duration-ms": 1_000 }, "tls_handshakes");
        shares[side.name] = (measured as Measured & { readonly resumed: number }).resumed / measured.requests;
        return measured;
      });
      if (resume === 1) run.tell(`${row}: share that the broker took`, shares);
    }
  });
}

/** Measures the time until the ready line, on an existing data directory. */
export async function start(run: Run): Promise<void> {
  const secured = { ...KEYS, listeners: "SASL_SSL://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-512" };
  // A directory that was once secured refuses a start without security.
  const plainDir = newDir(null, "start");
  const securedDir = newDir(null, "start");
  const tookMs = async (dir: string, properties: Properties) => {
    const began = performance.now();
    const target = await startMillrace({ ...brokerOptions(run, properties), dir });
    const ms = performance.now() - began;
    await target.stop();
    return ms;
  };
  const pair = async (): Promise<[number, number]> => [await tookMs(plainDir, {}), await tookMs(securedDir, secured)];
  await pair();
  const pairs: [number, number][] = [];
  while (pairs.length < run.rounds * STARTS_A_ROUND) pairs.push(await pair());
  run.tell("start with TLS and SCRAM", {
    plainMs: median(pairs.map(([plain]) => plain)),
    moreMs: median(pairs.map(([plain, other]) => other - plain)),
  });
  for (const dir of [plainDir, securedDir]) removeDir(dir);
}
