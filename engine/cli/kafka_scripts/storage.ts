import { existsSync } from "node:fs";
import { newDirectoryId } from "../../cluster/metadata/log/format.ts";
import { UsageError } from "../../core/model/errors.ts";
import { SystemRandom } from "../../io/random.ts";
import { formatCommand } from "../data/format.ts";
import { directoriesOf, metaOf } from "../../tools/shell/node_directory.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { readServerConfig } from "../../tools/shell/server_properties.ts";

/** `kafka-storage`: `millrace format`, and the two subcommands that scripts run before it. */
export const storageTool: Command = {
  name: "format",
  summary: "Format or describe the data directories of a node; generate a cluster ID.",
  positionals: "format | info | random-uuid",
  flags: formatCommand.flags,
  async run(flags, words, terminal) {
    switch (words.join(" ")) {
      case "random-uuid":
        terminal.out(`${newDirectoryId(new SystemRandom())}\n`);
        return 0;
      case "info":
        return info(flags, terminal);
      case "format":
        return formatCommand.run(flags, [], terminal);
      default:
        throw new UsageError("give one of format, info and random-uuid");
    }
  },
};

function info(flags: Flags, terminal: Terminal): number {
  const directories = directoriesOf(readServerConfig(flags.required("config", "the server.properties of the node")));
  const found = directories.filter((dir) => existsSync(dir)).sort();
  const metas = found.flatMap((dir) => metaOf(dir) ?? []);
  const problems = directories.toSorted().flatMap((dir) => {
    if (!found.includes(dir)) return `${dir} does not exist`;
    return metaOf(dir) === null ? `${dir} is not formatted.` : [];
  });
  const differs = (field: "clusterId" | "nodeId"): boolean => new Set(metas.map((meta) => meta[field])).size > 1;
  if (differs("clusterId")) problems.push("Mismatched cluster IDs between storage directories.");
  else if (differs("nodeId")) problems.push("Mismatched node IDs between storage directories.");
  terminal.out(section("log directory", "log directories", found));
  for (const { clusterId, directoryId, nodeId, version } of metas.slice(0, 1)) {
    const directory = directoryId === null ? "" : ` directory.id=${directoryId},`;
    terminal.out(`Found metadata: {cluster.id=${clusterId},${directory} node.id=${nodeId}, version=${version}}\n\n`);
  }
  terminal.out(section("problem", "problems", problems));
  return problems.length === 0 ? 0 : 1;
}

function section(one: string, several: string, items: readonly string[]): string {
  if (items.length === 0) return "";
  return `Found ${items.length === 1 ? one : several}:\n${items.map((item) => `  ${item}\n`).join("")}\n`;
}
