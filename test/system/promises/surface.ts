/**
 * Lists the compatibility surface: commands and their flags, config names, and API versions.
 *
 *   bun test/system/promises/surface.ts RELEASE      prints the surface of the release in that folder, as JSON
 */
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Command } from "../../../engine/tools/shell/command.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { findApi } from "../../../engine/core/wire/apis.ts";
import { ask } from "./asking.ts";
import { httpSurfaceOf } from "./http_surface.ts";

/** The modules that define a release's surface. Every inspected release must have them at these paths. */
type Configs = typeof import("../../../engine/core/config/broker_config.ts");
type Definitions = typeof import("../../../engine/core/config/broker_config_table.ts");
type TopicConfigs = typeof import("../../../engine/core/config/topic_config.ts");
type GroupConfigs = typeof import("../../../engine/core/config/group_config.ts");
type ClientMetrics = typeof import("../../../engine/core/config/client_metrics_config.ts");
type Embedded = typeof import("../../../engine/embed/index.ts");

export interface FlagUse {
  readonly kind: "text" | "number" | "switch" | "list" | "optional";
  readonly short?: string;
}

export interface PropertyUse {
  /** A value that the release accepted. */
  readonly value: string;
  /** "inert" means accepted without effect. "refused" means that only this value was accepted. */
  readonly meaning: "honoured" | "inert" | "refused";
}

export interface Surface {
  readonly commands: Record<string, Record<string, FlagUse>>;
  readonly properties: Record<string, PropertyUse>;
  /** Maps each name to a value that the release accepted, or to null if the config has no default. */
  readonly topicConfigs: Record<string, string | null>;
  readonly groupConfigs: Record<string, string | null>;
  readonly clientMetricsConfigs: Record<string, string | null>;
  /** Maps each API key to its name and the version range that ApiVersions reported. */
  readonly apis: Record<string, readonly [name: string, first: number, last: number]>;
  /** Absent if the release had no stable HTTP surface. */
  readonly http?: readonly string[];
}

export interface ApiVersions {
  readonly apiKeys: readonly { readonly apiKey: number; readonly minVersion: number; readonly maxVersion: number }[];
}

export const VERSIONS_REQUEST = { clientSoftwareName: "surface", clientSoftwareVersion: "1" };

/** Candidate values for properties without a default. */
const SAMPLES = ["1", "x", "", "localhost:1", "PLAINTEXT://127.0.0.1:9092", "/srv/log"];

export async function commandsOf(root: string): Promise<Map<string, Command>> {
  const folder = join(root, "engine");
  const found = new Map<string, Command>();
  for (const file of readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => /^(cli|tools\/(admin|bench))\/[a-z_/]+\.ts$/.test(name))
    .sort()) {
    // Importing an entry point would run it.
    if (/main\.ts$|^cli\/package\//.test(file)) continue;
    const parts = (await import(join(folder, file))) as Record<string, unknown>;
    for (const [name, part] of Object.entries(parts)) {
      if (!/^[a-z]\w*Command$/.test(name) || typeof part !== "object") continue;
      const command = part as Command;
      found.set(command.name, command);
    }
  }
  return found;
}

async function propertiesOf(root: string): Promise<Surface["properties"]> {
  const { parseBrokerConfig } = (await import(join(root, "engine/core/config/broker_config.ts"))) as Configs;
  const table = (await import(join(root, "engine/core/config/broker_config_table.ts"))) as Definitions;
  const found: Record<string, PropertyUse> = {};
  for (const name of [...table.knownBrokerConfigs().keys(), ...table.REFUSED_BROKER_CONFIGS.keys()].sort()) {
    const fallback = table.findBrokerConfig(name)?.fallback ?? null;
    for (const value of [...(fallback === null ? [] : [fallback]), ...SAMPLES]) {
      const { config, unknown, withoutEffect } = parseBrokerConfig(new Map([[name, value]]));
      if (config === null || unknown.length > 0) continue;
      const isRefused = table.REFUSED_BROKER_CONFIGS.has(name);
      found[name] = { value, meaning: isRefused ? "refused" : withoutEffect.length > 0 ? "inert" : "honoured" };
      break;
    }
    if (found[name] === undefined) throw new Error(`no value found that ${name} takes`);
  }
  return found;
}

export async function surfaceOf(root: string): Promise<Surface> {
  const { TOPIC_CONFIGS } = (await import(join(root, "engine/core/config/topic_config.ts"))) as TopicConfigs;
  const { GROUP_CONFIGS } = (await import(join(root, "engine/core/config/group_config.ts"))) as GroupConfigs;
  const metrics = (await import(join(root, "engine/core/config/client_metrics_config.ts"))) as ClientMetrics;
  const fallbacks = (table: ReadonlyMap<string, { fallback: string | null }>) =>
    Object.fromEntries([...table].map(([name, { fallback }]) => [name, fallback]));
  const commands = [...(await commandsOf(root))].map(([name, { flags }]) => {
    const uses = Object.entries(flags).map(
      ([flag, { kind, short }]) => [flag, { kind, ...(short === undefined ? {} : { short }) }] as const,
    );
    return [name, Object.fromEntries(uses)] as const;
  });
  return {
    commands: Object.fromEntries(commands),
    properties: await propertiesOf(root),
    topicConfigs: fallbacks(TOPIC_CONFIGS),
    groupConfigs: fallbacks(GROUP_CONFIGS),
    clientMetricsConfigs: fallbacks(metrics.CLIENT_METRICS_CONFIGS),
    apis: await apisOf(root),
    http: await httpSurfaceOf(root),
  };
}

/** Returns the API versions that the release's broker advertises. */
async function apisOf(root: string): Promise<Surface["apis"]> {
  const { startBroker } = (await import(join(root, "engine/embed/index.ts"))) as Embedded;
  const dir = mkdtempSync(join(tmpdir(), "millrace-surface-"));
  const broker = await startBroker({ dir, port: 0 });
  const client = await Client.connect({ host: broker.host, port: broker.port, clientId: "surface" });
  const told = await ask<ApiVersions>(client, "ApiVersions", VERSIONS_REQUEST);
  client.close();
  await broker.close();
  rmSync(dir, { recursive: true });
  return Object.fromEntries(
    told.apiKeys.map(
      ({ apiKey, minVersion, maxVersion }) => [apiKey, [findApi(apiKey)!.name, minVersion, maxVersion]] as const,
    ),
  );
}

if (import.meta.main) {
  const root = resolve(process.argv[2] ?? "");
  if (!existsSync(join(root, "engine/cli"))) throw new Error("give the folder of a release: RELEASE");
  const lines = JSON.stringify(await surfaceOf(root), null, 1)
    .replace(
      /\{\n\s+"(kind|value)": ([^\n]*)\n(?:\s+"(\w+)": ([^\n]*)\n)?\s+\}/g,
      (_all, ...parts: string[]) =>
        `{ "${parts[0]}": ${parts[1]}${parts[2] === undefined ? "" : ` "${parts[2]}": ${parts[3]}`} }`,
    )
    .replace(/\[\n\s+(.*)\n\s+(.*)\n\s+(.*)\n\s+\]/g, "[$1 $2 $3]");
  console.log(lines);
}
