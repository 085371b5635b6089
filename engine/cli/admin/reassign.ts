import { UsageError } from "../../core/model/errors.ts";
import type { Command, Flag, Flags } from "../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../shell/connection_flags.ts";
import { cancelReassignment } from "./reassign_cancel.ts";
import { executeReassignment } from "./reassign_execute.ts";
import { generateReassignment } from "./reassign_generate.ts";
import { listReassignments, verifyReassignment } from "./reassign_verify.ts";
import { REASSIGNMENT_EXAMPLE, TOPICS_EXAMPLE } from "./reassignment_file.ts";

const ACTIONS = {
  generate: generateReassignment,
  execute: executeReassignment,
  verify: verifyReassignment,
  cancel: cancelReassignment,
  list: listReassignments,
} as const;

type Action = keyof typeof ACTIONS;

/** Flags, and which actions each goes with. */
const OPTIONS: Readonly<Record<string, Flag & { readonly of: readonly Action[] }>> = {
  "topics-to-move-json-file": {
    of: ["generate"],
    kind: "text",
    value: "FILE",
    help: "the topics to spread anew, as JSON (see below)",
  },
  "broker-list": { of: ["generate"], kind: "text", value: "ID,ID", help: "the brokers to spread them over" },
  "disable-rack-aware": { of: ["generate"], kind: "switch", help: "do not look at the brokers' racks" },
  "reassignment-json-file": {
    of: ["execute", "verify", "cancel"],
    kind: "text",
    value: "FILE",
    help: "partitions and their new replicas, as JSON (see below)",
  },
  throttle: {
    of: ["execute"],
    kind: "text",
    value: "BYTES",
    help: "copy at most so many bytes a second between brokers",
  },
  "replica-alter-log-dirs-throttle": {
    of: ["execute"],
    kind: "text",
    value: "BYTES",
    help: "the same between log directories of a broker",
  },
  timeout: {
    of: ["execute", "cancel"],
    kind: "text",
    value: "MS",
    help: "how long to wait until replicas can be moved to log directories (default 10000)",
  },
  additional: {
    of: ["execute"],
    kind: "switch",
    help: "beside reassignments that are under way; also to change their --throttle",
  },
  "disallow-replication-factor-change": {
    of: ["execute"],
    kind: "switch",
    help: "refuse a file that changes the number of replicas",
  },
  "preserve-throttles": { of: ["verify", "cancel"], kind: "switch", help: "leave throttles as they are" },
  json: {
    of: ["generate", "execute", "verify", "list"],
    kind: "switch",
    help: "print JSON alone: the new assignment, with --execute the one before",
  },
};

/** `millrace reassign`: the flags, files and texts of kafka-reassign-partitions. */
export const reassignCommand: Command = {
  name: "reassign",
  summary: "Move partitions to other brokers, or change their number of replicas.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    generate: { kind: "switch", help: "propose how to spread topics over brokers; changes nothing" },
    execute: { kind: "switch", help: "start to move partitions as a file says" },
    verify: { kind: "switch", help: "tell how far they are; takes throttles away when all are done" },
    cancel: { kind: "switch", help: "go back to the replicas before" },
    list: { kind: "switch", help: "list what is being moved" },
    ...OPTIONS,
  },
  notes: `
The files:
  ${TOPICS_EXAMPLE}
  ${REASSIGNMENT_EXAMPLE}
The first of the replicas is preferred as leader. "log_dirs": ["any", "/disk2", "any"] beside them names a
directory for each. What --generate prints can be given as it is: its proposal counts.

Example:
  millrace reassign --generate --topics-to-move-json-file topics.json --broker-list 1,2,3 --json > new.json
  millrace reassign --execute --reassignment-json-file new.json --throttle 50000000 --json > old.json
  millrace reassign --verify --reassignment-json-file new.json`,
  run(flags, _positionals, terminal) {
    const action = actionOf(flags);
    return withCluster(flags, (cluster) => ACTIONS[action](cluster, flags, terminal));
  },
};

function actionOf(flags: Flags): Action {
  const names = Object.keys(ACTIONS) as Action[];
  const [action, ...others] = names.filter((name) => flags.switch(name));
  if (action === undefined || others.length > 0) {
    throw new UsageError(`give exactly one of --${names.join(", --")}`);
  }
  for (const [name, { of }] of Object.entries(OPTIONS)) {
    if (flags.has(name) && !of.includes(action)) {
      throw new UsageError(`--${name} goes with --${of.join(", --")}, not with --${action}`);
    }
  }
  return action;
}
