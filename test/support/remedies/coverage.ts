/** How a remedy is covered. */

export type Coverage =
  | { readonly kind: "followed" | "repeated"; readonly file: string; readonly title: string }
  | { readonly kind: "open"; readonly reason: string }
  | { readonly kind: "usage" };

/** A file, a part of the text in it, and its coverage. */
export type Entry = readonly [file: string, part: string, coverage: Coverage];

/** The test takes the command or flag from the text. `file` is relative to test/, and `title` is part of its title. */
export function followed(file: string, title: string): Coverage {
  return { kind: "followed", file, title };
}

/** The test takes the same steps, but spells them out itself. */
export function repeated(file: string, title: string): Coverage {
  return { kind: "repeated", file, title };
}

/** No test takes the steps. */
export function open(reason: string): Coverage {
  return { kind: "open", reason };
}

/** Not a way out of a state: it corrects the command line, or names a command that only shows or explains. */
export const USAGE: Coverage = { kind: "usage" };

export const SINGLE = "system/remedies/single_node.test.ts";
export const DISKS = "system/remedies/lost_disks.test.ts";
export const REPLICAS = "system/remedies/replicas.test.ts";
export const MEMBERS = "system/remedies/membership.test.ts";
export const JOURNAL = "system/remedies/journal.test.ts";
export const TIERED = "system/remedies/tiered.test.ts";
export const SERVICES = "system/remedies/services.test.ts";
export const DISASTERS = "external/foreign/disasters.check.ts";
export const ZNODES = "system/zookeeper/in_brokers.test.ts";
export const BACKUPS = "integration/cli/backup/files.test.ts";
export const LINEAGE = "integration/cli/backup/lineage.test.ts";
export const COPIES = "system/node/copies.test.ts";
export const RESCUES = "system/node/rescue_procedures.test.ts";
export const MOVES = "system/remedies/moves.test.ts";
