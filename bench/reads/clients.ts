/** Drives Reads.java, and checks what its consumers received. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { JavaDriver } from "../../engine/tools/bench/java_driver.ts";
import { openWorkspace } from "../../engine/tools/bench/workspace.ts";
import type { Settings } from "./rows.ts";

/** Longer than the waits in Reads.java, whose errors say more. */
const REPLY_MS_MAX = 240_000;

export interface Tally {
  readonly records: number;
  readonly idSum: number;
}

export interface Heard {
  /** By the producer that runs with the consumers, if there is one. */
  readonly sent: Tally | null;
  /** By group. */
  readonly received: readonly Tally[];
  /** From the first record's arrival to the last one's. */
  readonly seconds: number;
  readonly fetches: number;
  /** Of all responses to the consumers. */
  readonly responseBytes: number;
  readonly ackP50Ms?: number;
  readonly ackP99Ms?: number;
  readonly endToEndP50Ms?: number;
  readonly endToEndP99Ms?: number;
}

export type Clients = (verb: "fill" | "open" | "read" | "close", port: number, settings?: Settings) => Promise<string>;

export function javaClients(libs: string): Clients {
  const names = readdirSync(import.meta.dir).filter((name) => name.endsWith(".java"));
  const sources = Object.fromEntries(
    names.map((name) => [`reads/${name}`, readFileSync(join(import.meta.dir, name), "utf8")]),
  );
  const driver = new JavaDriver({
    host: openWorkspace(),
    main: "reads/Reads.java",
    sources,
    libs,
    heapGib: 2,
    replyMsMax: REPLY_MS_MAX,
  });
  return (verb, port, settings = {}) =>
    driver.ask(verb, `bootstrap.servers=127.0.0.1:${port}`, ...Object.entries(settings).map((pair) => pair.join("=")));
}

/** Throws unless every group received what was expected. */
export function verify(received: readonly Tally[], expected: Tally): void {
  for (const [group, { idSum, records }] of received.entries()) {
    if (records !== expected.records) throw new Error(`group ${group} got ${records} of ${expected.records} records`);
    if (idSum !== expected.idSum) throw new Error(`group ${group} got ${records} records, but not the right ones`);
  }
}
