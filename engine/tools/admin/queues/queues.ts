import type { Cluster } from "../../../cluster/client/cluster.ts";
import { didYouMean } from "../../../core/base/spelling.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { queueOf } from "../../../core/model/queue_names.ts";
import type { QueueCounts } from "../../../embed/database/api.ts";
import { findQueue } from "../../../embed/database/queue/existing_queue.ts";
import type { QueueHandle } from "../../../embed/database/queue/queue.ts";
import { Session } from "../../../embed/database/session.ts";
import { queuesAmong } from "../../client/queue_list.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { tableText } from "../../shell/table.ts";
import { connectBackend } from "../library_backend.ts";
import { allTopics } from "../topics/topic_names.ts";
import { listDead, removeDead } from "./dead_jobs.ts";

const SEE_HELP = "see `millrace queues --help`";
/** Each action, with those of its flags that not all actions take. */
const ACTIONS: ReadonlyMap<string, readonly string[]> = new Map([
  ["list", []],
  ["dead", ["id", "limit"]],
  ["retry", ["id", "all"]],
  ["drop", ["id", "all"]],
]);

/** `millrace queues`: the job queues of `db.queue`. */
export const queuesCommand: Command = {
  name: "queues",
  summary: "List job queues; show, retry and drop their dead jobs.",
  positionals: "[list [QUEUE] | dead QUEUE | retry QUEUE | drop QUEUE]",
  flags: {
    ...CONNECTION_FLAGS,
    id: { kind: "list", value: "ID", help: "dead, retry, drop: the dead jobs with this ID; repeatable" },
    all: { kind: "switch", help: "retry, drop: all dead jobs of the queue" },
    limit: { kind: "text", value: "N", help: "dead: at most this many jobs" },
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
list, the default, counts the waiting, delayed, running and dead jobs.
dead shows the first line of each error; with --id or --json, all of it, and the job's value and headers.
retry adds dead jobs again, with all their attempts. drop deletes them for good.

Examples:
  millrace queues -b ./data
  millrace queues dead emails
  millrace queues retry emails --id 0-17
  millrace queues drop emails --all`,
  async run(flags, positionals, terminal) {
    const [action = "list", name] = positionals;
    checkUsage(action, positionals.slice(1), flags);
    await withCluster(flags, async (cluster, connection) => {
      const backend = await connectBackend(connection!);
      const session = new Session(backend);
      try {
        backend.requireQueues();
        const names = await queueNames(cluster, terminal);
        const find = (each: string): Promise<QueueHandle | null> => findQueue(session, backend, each);
        if (name === undefined) return await list(await Array.fromAsync(names, find), flags, terminal);
        const queue = names.includes(name) ? await find(name) : null;
        if (queue === null) throw missingQueue(name, names);
        if (action === "list") await list([queue], flags, terminal);
        else if (action === "dead") await listDead(queue, flags, terminal);
        else await removeDead(queue, action === "retry", flags, terminal);
      } finally {
        await session.close();
      }
    });
    return 0;
  },
};

function checkUsage(action: string, operands: readonly string[], flags: Flags): void {
  const own = ACTIONS.get(action);
  if (own === undefined) {
    const actions = [...ACTIONS.keys()];
    throw new UsageError(`give one of ${actions.join(", ")}: ${SEE_HELP}${didYouMean(action, actions)}`);
  }
  if (operands.length > 1) throw new UsageError(`unexpected "${operands[1]}": ${SEE_HELP}`);
  if (operands.length === 0 && action !== "list") throw new UsageError(`name a queue after ${action}: ${SEE_HELP}`);
  const unfit = [...ACTIONS.values()].flat().find((flag) => flags.has(flag) && !own.includes(flag));
  if (unfit !== undefined) throw new UsageError(`--${unfit} does not go with ${action}: ${SEE_HELP}`);
  if (own.includes("all") && flags.has("id") === flags.has("all")) {
    throw new UsageError(`say which dead jobs to ${action}: give either --id or --all`);
  }
}

async function queueNames(cluster: Cluster, terminal: Terminal): Promise<string[]> {
  return queuesAmong((await allTopics(cluster)).map(({ name }) => name)).flatMap(({ missingTopic, name }) => {
    if (missingTopic === null) return name;
    terminal.error(`${name} is left out until a program opens it: it lacks ${missingTopic}\n`);
    return [];
  });
}

function missingQueue(name: string, names: readonly string[]): UsageError {
  const others = names.filter((each) => each !== name);
  const hint = didYouMean(queueOf(name) ?? name, others);
  return new UsageError(`there is no queue ${name}: \`millrace queues\` lists those that exist${hint}`);
}

/** Null stands for a queue that has been deleted since the topics were listed. */
async function list(queues: readonly (QueueHandle | null)[], flags: Flags, terminal: Terminal): Promise<void> {
  const rows: (QueueCounts & { readonly queue: string })[] = [];
  for (const queue of queues) if (queue !== null) rows.push({ queue: queue.name, ...(await queue.counts()) });
  const columns = ["queue", "waiting", "delayed", "running", "dead"] as const;
  const header = columns.map((column) => column.toUpperCase());
  const cells = rows.map((row) => columns.map((column) => String(row[column])));
  terminal.out(flags.switch("json") ? `${JSON.stringify(rows)}\n` : tableText(header, cells));
}
