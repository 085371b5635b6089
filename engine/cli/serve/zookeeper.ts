import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { UsageError } from "../../core/model/errors.ts";
import { LineLogger } from "../../io/logger.ts";
import { systemPlatform } from "../../io/runtime/system_platform.ts";
import { startZooKeeper } from "../../node/zookeeper_node.ts";
import { readZooConfig } from "../../zookeeper/zoo_cfg.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { readPropertiesFile } from "../shell/properties_file.ts";
import { Signals } from "../shell/signals.ts";
import { LOG_FLAGS, logLevel } from "./log_flags.ts";
import { withoutFloods } from "./node_log.ts";
import { tellSystemd } from "./systemd.ts";

const WITHOUT_FILE: ReadonlyMap<string, string> = new Map([
  ["dataDir", "zookeeper-data"],
  ["clientPort", "2181"],
  ["clientPortAddress", "127.0.0.1"],
  ["tickTime", "2000"],
  ["4lw.commands.whitelist", "*"],
]);

export const zookeeperCommand: Command = {
  name: "zookeeper",
  summary: "Run a ZooKeeper-compatible server, alone or in an ensemble.",
  positionals: "[zoo.cfg]",
  flags: {
    set: { kind: "list", value: "KEY=VALUE", help: "set a property; repeatable, overrides the file" },
    ...LOG_FLAGS,
  },
  notes: `
Without a file, it listens on 127.0.0.1:2181 and keeps its data in ./zookeeper-data.
The first start imports the data of an Apache ZooKeeper from dataDir/version-2.`,
  run: serveZooKeeper,
};

async function serveZooKeeper(
  flags: Flags,
  positionals: readonly string[],
  terminal: Terminal,
): Promise<number> {
  if (positionals.length > 1) throw new UsageError("give one configuration file");
  const platform = systemPlatform();
  const { clock } = platform;
  const write = (line: string) => terminal.error(line);
  const lines = new LineLogger({ clock, level: logLevel(flags), json: flags.switch("json-log"), write });
  const logger = withoutFloods(lines, clock);
  const [path] = positionals;
  const given = path === undefined ? WITHOUT_FILE : readPropertiesFile(null, path).properties;
  const zoo = readZooConfig(new Map([...given, ...flags.pairs("set")]), textOrNull);
  for (const name of zoo.unknown) lines.warn("unknown property", { name });
  if (zoo.withoutEffect.length > 0)
    lines.info("properties without effect", { names: zoo.withoutEffect.join() });
  const signals = new Signals(clock);
  const node = await startZooKeeper(
    platform,
    { ...zoo, dataDir: resolve(zoo.dataDir), logDir: resolve(zoo.logDir) },
    logger,
  );
  tellSystemd(`zookeeper ${zoo.id}`, logger);
  const addresses = node.addresses.map(({ host, port }) => formatHostAndPort(host || "0.0.0.0", port));
  terminal.out(`millrace zookeeper ready on ${addresses.join(" and ")}, data in ${node.dir}\n`);
  const end = await Promise.race([signals.first, node.failed.catch((error: Error) => error)]);
  logger.info("stopping", { signal: typeof end === "string" ? end : end.message });
  const isWhole = await node.stop();
  if (typeof end !== "string") throw end;
  return isWhole ? 0 : 1;
}

function textOrNull(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return null; // the caller says which file it needs
  }
}
