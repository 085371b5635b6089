/**
 * The flags, properties, configs, API versions, routes and metrics of releases are still accepted. `surface.ts` generated
 * the lists in test/support/golden from the release itself. Remove an entry only if the user docs do not show it, or
 * if the changelog has the upgrade step.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { parseBrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { startTestBroker } from "../../support/broker/harness.ts";
import type { TestBroker } from "../../support/broker/harness.ts";
import { ask, must } from "./asking.ts";
import { httpSurfaceOf } from "./http_surface.ts";
import { commandsOf, VERSIONS_REQUEST } from "./surface.ts";
import type { ApiVersions, FlagUse, PropertyUse, Surface } from "./surface.ts";
import { RELEASES, goldenOf } from "./unpacked.ts";

const ROOT = join(import.meta.dir, "../../..");
const SURFACES = RELEASES.slice(5).map(
  (release) => [release, JSON.parse(readFileSync(goldenOf(release, "surface.json"), "utf8")) as Surface] as const,
);
const commands = await commandsOf(ROOT);

describe.each(SURFACES)("the command line of %s", (_release, surface) => {
  /** Returns each way to write a flag. None of them leaves a positional argument. */
  function ways(name: string, { kind, short }: FlagUse): string[][] {
    const names = [`--${name}`, ...(short === undefined ? [] : [`-${short}`])];
    return names.flatMap((flag) => {
      if (kind === "switch") return [[flag]];
      if (kind === "list") return [[flag, "a=1", flag, "b=2"]];
      const ofText = [[flag, "1"], [flag.startsWith("--") ? `${flag}=1` : `${flag}1`]];
      return kind === "optional" ? [[flag], ...ofText] : ofText;
    });
  }

  test.each(Object.entries(surface.commands))("%s takes every flag", (name, flags) => {
    const command = commands.get(name);
    expect(command, `the command ${name}`).toBeDefined();
    const refused: string[] = [];
    for (const [flag, use] of Object.entries(flags)) {
      for (const args of ways(flag, use)) {
        try {
          const parsed = parseCommand(command!, [...args, "--help"]);
          const isWhole = parsed.help && parsed.positionals.length === 0 && parsed.flags.has(flag);
          if (!isWhole) refused.push(`${args.join(" ")}: read as something else`);
        } catch (error) {
          refused.push(`${args.join(" ")}: ${(error as Error).message}`);
        }
      }
    }
    expect(refused).toEqual([]);
  });

  test("`millrace --help` lists every command", () => {
    const ran = Bun.spawnSync([process.execPath, join(ROOT, "engine/cli/main.ts"), "--help"]);
    const listed = [...ran.stdout.toString().matchAll(/^ {2}(\S+)/gm)].map(([, name]) => name!);
    expect(listed).toEqual(expect.arrayContaining(Object.keys(surface.commands)));
  });
});

test("`millrace --help` lists each current command once, under a group heading", async () => {
  const ran = Bun.spawnSync([process.execPath, join(ROOT, "engine/cli/main.ts"), "--help"]);
  const sections = ran.stdout.toString().split("\n\n").slice(1, -1);
  expect(sections.length).toBeGreaterThan(1);
  expect(sections[0]).toStartWith("Servers:\n  serve ");
  for (const section of sections) expect(section).toMatch(/^[A-Z][a-z ]+:(\n {2}\S.*)+$/);
  const listed = Array.from(sections.join("\n").matchAll(/^ {2}(\S+)/gm), ([, name]) => name!);
  expect(listed.sort()).toEqual([...(await commandsOf(ROOT)).keys()].sort());
});

describe.each(SURFACES)("server.properties of %s", (_release, surface) => {
  function problemWith(name: string, { meaning, value }: PropertyUse): string | null {
    const { config, problems, unknown, withoutEffect } = parseBrokerConfig(new Map([[name, value]]));
    if (unknown.length > 0) return "unknown";
    if (config === null) return problems.join("; ");
    if (meaning === "refused") return null;
    // A later release may implement a property that was inert.
    if (meaning === "inert") return null;
    if (withoutEffect.includes(name)) return "without effect";
    return config.effectiveText(name) === value.trim() ? null : `${config.effectiveText(name)} is in force`;
  }

  test("may hold every property, and those that had an effect have it", () => {
    const wrong = Object.entries(surface.properties).flatMap(([name, use]) => {
      const problem = problemWith(name, use);
      return problem === null ? [] : [`${name}=${use.value}: ${problem}`];
    });
    expect(wrong).toEqual([]);
  });
});

test("routes and metrics are still there", async () => {
  const served = new Set(await httpSurfaceOf(ROOT));
  const promised = SURFACES.flatMap(([, { http = [] }]) => http);
  expect(promised.length).toBeGreaterThan(100);
  expect(promised.filter((line) => !served.has(line))).toEqual([]);
}, 300_000);

describe.each(SURFACES)("a broker, for clients of %s", (_release, surface) => {
  let running: TestBroker;
  let client: Client;

  beforeAll(async () => {
    running = await startTestBroker();
    client = await running.connect();
  });

  afterAll(async () => {
    client.close();
    await running.stop();
  });

  test("serves every API in every version", async () => {
    const { apiKeys } = await ask<ApiVersions>(client, "ApiVersions", VERSIONS_REQUEST);
    const lacking = Object.entries(surface.apis).filter(([key, [, first, last]]) => {
      const served = apiKeys.find(({ apiKey }) => apiKey === Number(key));
      return served === undefined || served.minVersion > first || served.maxVersion < last;
    });
    expect(lacking).toEqual([]);
  });

  interface Described {
    readonly results: readonly { readonly configs: readonly { name: string; value: string | null }[] }[];
  }

  test.each([
    ["a topic", 2, surface.topicConfigs],
    ["a group", 32, surface.groupConfigs],
    ["a subscription of clients' metrics", 16, surface.clientMetricsConfigs],
  ] as const)("takes every config of %s", async (_what, resourceType, values) => {
    const resource = { resourceType, resourceName: "promised" };
    const given = Object.entries(values).filter((entry): entry is [string, string] => entry[1] !== null);
    if (resourceType === 2) {
      const topic = { name: "promised", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
      await must(client, "CreateTopics", { topics: [topic] });
    }
    const configs = given.map(([name, value]) => ({ name, configOperation: 0, value }));
    await must(client, "IncrementalAlterConfigs", { resources: [{ ...resource, configs }], validateOnly: false });
    const described = await must<Described>(client, "DescribeConfigs", {
      resources: [{ ...resource, configurationKeys: null }],
    });
    const inForce = new Map(described.results[0]!.configs.map(({ name, value }) => [name, value]));
    expect(given.filter(([name, value]) => inForce.get(name) !== value)).toEqual([]);
  });
});
