import { UsageError } from "../../../core/model/errors.ts";
import type { Command, Flag, Flags } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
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

/** Each flag lists the actions that accept it. */
const OPTIONS: Readonly<Record<string, Flag & { readonly of: readonly Action[] }>> = {
  "topics-to-move-json-file": {
    of: ["generate"],
    kind: "text",
    value: "FILE",
    help: "JSON file of topics to reassign (see below)",
  },
  "broker-list": { of: ["generate"], kind: "text", value: "ID,ID", help: "brokers to assign them to" },
  "disable-rack-aware": { of: ["generate"], kind: "switch", help: "ignore broker racks" },
  "reassignment-json-file": {
    of: ["execute", "verify", "cancel"],
    kind: "text",
    value: "FILE",
    help: "JSON file of partitions and their new replicas (see below)",
  },
  throttle: {
    of: ["execute"],
    kind: "text",
    value: "BYTES",
    help: "limit replication between brokers, in bytes per second",
  },
  "replica-alter-log-dirs-throttle": {
    of: ["execute"],
    kind: "text",
    value: "BYTES",
    help: "limit moves between a broker's log directories, in bytes per second",
  },
  timeout: {
    of: ["execute", "cancel"],
    kind: "text",
    value: "MS",
    help: "how long to wait for log directory moves to start (default 10000)",
  },
  additional: {
    of: ["execute"],
    kind: "switch",
    help: "run alongside reassignments in progress, or change their --throttle",
  },
  "disallow-replication-factor-change": {
    of: ["execute"],
    kind: "switch",
    help: "reject a file that changes the replication factor",
  },
  "ignore-free-space": { of: ["execute"], kind: "switch", help: "start even if the copies may not fit on the disks" },
  "preserve-throttles": { of: ["verify", "cancel"], kind: "switch", help: "do not remove throttles" },
  json: {
    of: ["generate", "execute", "verify", "list"],
    kind: "switch",
    help: "print only JSON: the proposal or, with --execute, the previous assignment",
  },
};

/** `millrace reassign`: matches the flags, file formats and output of kafka-reassign-partitions. */
export const reassignCommand: Command = {
  name: "reassign",
  summary: "Reassign partitions to other brokers, or change their replication factor.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    generate: { kind: "switch", help: "propose an assignment without applying it" },
    execute: { kind: "switch", help: "start the reassignment in the file" },
    verify: { kind: "switch", help: "show progress, and remove throttles once complete" },
    cancel: { kind: "switch", help: "cancel and restore the previous replicas" },
    list: { kind: "switch", help: "list reassignments in progress" },
    ...OPTIONS,
  },
  notes: `
File formats:
  ${TOPICS_EXAMPLE}
  ${REASSIGNMENT_EXAMPLE}
The first replica is the preferred leader. An optional "log_dirs": ["any", "/disk2", "any"] sets the
directory of each replica. The output of --generate is also accepted: its proposed assignment is used.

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
