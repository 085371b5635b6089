/** Extracts the archives that a release wrote, for the tests of one `describe`. */
import { afterAll, beforeAll } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { startBroker } from "../../../engine/embed/index.ts";
import { sampledEnds } from "../../support/runner/form.ts";
import { TIMELESS } from "./contents.ts";

export const RELEASES = [
  "b466281",
  "4e6a637",
  "651d1347",
  "ca4ec91c",
  "95c8e38c",
  "6b3b8b87",
  "cb869cc3",
  "c0b074c6",
] as const;

/** The gate takes only the oldest and the newest, so that it does not grow with each release. */
export function releasesSince(index: number): (typeof RELEASES)[number][] {
  return sampledEnds(RELEASES.slice(index));
}

export interface Unpacked<Found> {
  /** A temporary directory in which the tests may create other files. */
  root: string;
  dir: string;
  /** The contents of the directory, as read by the release that wrote it. */
  found: Found;
}

export function goldenOf(release: string, file: string): string {
  return join(import.meta.dir, `../../support/golden/millrace-${release}`, file);
}

/** The returned object is filled in before the first test. */
export function unpacked<Found>(release: string, name: string): Unpacked<Found> {
  const golden = {} as Unpacked<Found>;
  beforeAll(() => {
    golden.root = mkdtempSync(join(tmpdir(), "millrace-promised-"));
    golden.dir = join(golden.root, name);
    const ran = Bun.spawnSync(["tar", "-xzf", goldenOf(release, `${name}.tar.gz`), "-C", golden.root]);
    if (!ran.success) throw new Error(ran.stderr.toString());
    golden.found = JSON.parse(readFileSync(join(golden.root, `${name}.json`), "utf8")) as Found;
  });
  afterAll(() => rmSync(golden.root, { recursive: true, force: true }));
  return golden;
}

export async function withClient<Result>(dir: string, work: (client: Client) => Promise<Result>): Promise<Result> {
  await using broker = await startBroker({ dir, port: 0, properties: TIMELESS });
  const client = await Client.connect({ host: broker.host, port: broker.port, clientId: "test" });
  try {
    return await work(client);
  } finally {
    client.close();
  }
}
