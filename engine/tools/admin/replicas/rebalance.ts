import type { BalanceAdmin } from "../../../cluster/balance/balance_admin.ts";
import { keyOf } from "../../../cluster/balance/layout.ts";
import type { Layout, Move } from "../../../cluster/balance/layout.ts";
import { MOVES_AT_ONCE, Mover, SILENCE_MS_MAX } from "../../../cluster/balance/mover.ts";
import type { MoveProgress } from "../../../cluster/balance/mover.ts";
import { planBalance } from "../../../cluster/balance/plan_balance.ts";
import { survey } from "../../../cluster/balance/survey.ts";
import { foreignMoves } from "../../../cluster/balance/throttles.ts";
import { Cluster } from "../../../cluster/client/cluster.ts";
import { isTransient } from "../../../cluster/client/described_quorum.ts";
import { CORDON_ALL, CORDON_CONFIG, REBALANCE_RATE } from "../../../core/config/rebalance_config.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import { SystemClock, pause } from "../../../io/clock.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, connectionOf } from "../../shell/connection_flags.ts";
import { warningLine } from "../../shell/error_line.ts";
import { Progress } from "../../shell/progress.ts";
import { bytesText, counted, parseBytes, parseDurationMs } from "../../shell/units.ts";
import { parseNodeIds, selectNodes } from "../cluster/node_ids.ts";
import type { NodeSelection } from "../cluster/node_ids.ts";
import { reportOf, reportText } from "./rebalance_report.ts";
import { remoteBalanceAdmin } from "./remote_balance_admin.ts";

const POLL_MS = 250;
/** A frozen broker keeps its connections open. This exceeds the timeout of the requests to the controller. */
const RESPONSE_MS_MAX = 35_000;
/** How often progress is printed where no bar can be drawn, as in the log of a job. */
const PROGRESS_LINE_MS = 10_000;

interface Request {
  readonly drain: NodeSelection;
  readonly undrain: NodeSelection;
  readonly brokersWanted: number | undefined;
  readonly rate: number;
  readonly isRateFixed: boolean;
  readonly movesAtOnce: number;
  readonly silenceMsMax: number;
}

export const rebalanceCommand: Command = {
  name: "rebalance",
  summary: "Spread replicas and leaders evenly over the brokers; drain nodes.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    drain: { kind: "list", value: "IDS", help: "move all replicas off these nodes, and keep new ones off" },
    undrain: { kind: "list", value: "IDS", help: "let these nodes have replicas again" },
    "wait-for-brokers": { kind: "text", value: "N", help: "first wait until N brokers are in service" },
    throttle: { kind: "text", value: "BYTES", help: "what each broker copies per second (default 50MiB)" },
    "max-moves": { kind: "text", value: "N", help: `partitions that move at a time (default ${MOVES_AT_ONCE})` },
    timeout: { kind: "text", value: "TIME", help: "give up after this long without progress (default 5m)" },
    "dry-run": { kind: "switch", help: "show the plan and change nothing" },
    json: { kind: "switch", help: "print the plan as JSON" },
  },
  notes: `
IDS is a list such as 3,4 or a range such as 0..4 or 3.. (3 and above).
After Ctrl-C, run the same command again to resume and to remove the throttles.

Examples:
  millrace rebalance --dry-run
  millrace rebalance --drain 3.. --throttle 100MiB`,
  async run(flags, _positionals, terminal) {
    const request = requestOf(flags);
    const cluster = await connect(flags, request, terminal);
    try {
      await rebalance(remoteBalanceAdmin(cluster), request, flags, terminal);
      return 0;
    } finally {
      cluster.close();
    }
  },
};

function requestOf(flags: Flags): Request {
  const ids = (name: string): NodeSelection =>
    parseNodeIds(flags.list(name), `--${name}: give node IDs such as 3,4 or a range such as 0..4 or 3..`);
  const throttle = flags.text("throttle");
  const timeout = flags.text("timeout");
  return {
    drain: ids("drain"),
    undrain: ids("undrain"),
    brokersWanted: flags.number("wait-for-brokers", 1),
    rate: throttle === undefined ? REBALANCE_RATE : parseBytes("throttle", throttle),
    isRateFixed: throttle !== undefined,
    movesAtOnce: flags.number("max-moves", 1) ?? MOVES_AT_ONCE,
    silenceMsMax: timeout === undefined ? SILENCE_MS_MAX : parseDurationMs("timeout", timeout),
  };
}

/** With --wait-for-brokers, the bootstrap server may not be up yet either. */
async function connect(flags: Flags, { brokersWanted, silenceMsMax }: Request, terminal: Terminal): Promise<Cluster> {
  const { security, servers } = connectionOf(flags);
  const options = { ...security, answerMsMax: RESPONSE_MS_MAX };
  const untilMs = performance.now() + silenceMsMax;
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await Cluster.connect(servers, "millrace-cli", new SystemClock(), options);
    } catch (error) {
      if (brokersWanted === undefined || !(error instanceof UsageError) || performance.now() > untilMs) throw error;
      if (isFirst) terminal.error(`waiting for the cluster: ${error.message}\n`);
      await pause(POLL_MS);
    }
  }
}

async function waitForBrokers(
  admin: BalanceAdmin,
  wanted: number,
  silenceMsMax: number,
  terminal: Terminal,
): Promise<void> {
  let most = -1;
  let sinceMs = performance.now();
  for (;;) {
    let count = 0;
    try {
      const inService = (await admin.brokers()).filter(({ isFenced }) => !isFenced);
      // The next steps need every broker, and a new broker's name may resolve late.
      const reached = await Promise.allSettled(inService.map(({ id }) => admin.stored(id, [])));
      for (const each of reached) if (each.status === "rejected" && !isTransient(each.reason)) throw each.reason;
      count = reached.filter(({ status }) => status === "fulfilled").length;
    } catch (error) {
      if (!isTransient(error)) throw error;
    }
    if (count >= wanted) return;
    const state = `${count} of ${wanted} brokers are in service and reachable`;
    if (count > most) {
      [most, sinceMs] = [count, performance.now()];
      terminal.error(`waiting: ${state}\n`);
    }
    if (performance.now() - sinceMs > silenceMsMax)
      throw new UsageError(`only ${state}: see \`millrace cluster\`, or raise --timeout`);
    await pause(POLL_MS);
  }
}

async function rebalance(admin: BalanceAdmin, request: Request, flags: Flags, terminal: Terminal): Promise<void> {
  const isJson = flags.switch("json");
  const isDryRun = flags.switch("dry-run");
  if (request.brokersWanted !== undefined)
    await waitForBrokers(admin, request.brokersWanted, request.silenceMsMax, terminal);
  const { layout: found, running } = await survey(admin, pause);
  const ids = found.brokers.map(({ id }) => id);
  const drain = selectNodes(request.drain, ids);
  const undrain = selectNodes(request.undrain, ids);
  const both = drain.find((id) => undrain.includes(id));
  if (both !== undefined) throw new UsageError(`node ${both} is in both --drain and --undrain`);
  if (flags.has("drain") && !flags.has("undrain") && drain.length === 0) {
    const report = { ...reportOf(found, [], []), isDryRun };
    return terminal.out(isJson ? `${JSON.stringify(report)}\n` : "No broker matches --drain: nothing was changed.\n");
  }
  const brokers = found.brokers.map((each) => ({
    ...each,
    isCordoned: drain.includes(each.id) || (each.isCordoned && !undrain.includes(each.id)),
  }));
  const layout = { ...found, brokers };
  await checkReady(admin, layout, running);
  const moves = movesFor(layout);
  const report = reportOf(layout, moves, running);
  if (!isJson) terminal.out(reportText(report));
  if (!isDryRun) {
    for (const [at, { id, isCordoned, isFenced }] of brokers.entries()) {
      if (!isFenced && isCordoned !== found.brokers[at]!.isCordoned) await setCordon(admin, id, isCordoned, terminal);
    }
    await carryOut(admin, request, moves, running, terminal);
    await checkDrained(admin, layout);
    if (!isJson && report.moves.length > 0) terminal.out("Done.\n");
  }
  if (isJson) terminal.out(`${JSON.stringify({ ...report, isDryRun })}\n`);
}

/** A stopped node that is to be drained and has no replicas is no obstacle, so that a drain can be repeated. */
async function checkReady(
  admin: BalanceAdmin,
  { brokers, partitions }: Layout,
  running: readonly Move[],
): Promise<void> {
  const isEmpty = (id: number): boolean => partitions.every(({ replicas }) => !replicas.includes(id));
  const down = brokers.find(({ id, isCordoned, isFenced }) => isFenced && !(isCordoned && isEmpty(id)));
  if (down !== undefined) {
    throw new UsageError(
      `broker ${down.id} is down: start it, or run \`millrace cluster remove ${down.id}\` if it is gone for good`,
    );
  }
  const [foreign] = await foreignMoves(admin, running, "command");
  if (foreign !== undefined) {
    const advice = "wait until `millrace reassign --list` shows nothing, or cancel the reassignment";
    const who = "somebody else, or the controller's automatic rebalance,";
    throw new UsageError(`${who} is reassigning ${keyOf(foreign)}: ${advice}`);
  }
}

function movesFor(layout: Layout): readonly Move[] {
  const {
    moves,
    stuck: [stuck],
  } = planBalance(layout);
  const left = layout.brokers.filter(({ isCordoned }) => !isCordoned).length;
  if (left === 0) throw new UsageError("no broker would be left: drain fewer nodes, or use --undrain");
  if (stuck === undefined) return moves;
  const needed = `partition ${keyOf(stuck)} has ${stuck.replicas.length} replicas`;
  const problem = `${needed}, and the drain leaves ${counted(left, "broker")}`;
  throw new UsageError(`${problem}: add a node, or lower the topic's replication factor`);
}

async function setCordon(admin: BalanceAdmin, id: number, isCordoned: boolean, terminal: Terminal): Promise<void> {
  try {
    await admin.setBrokerConfigs(id, { [CORDON_CONFIG]: isCordoned ? CORDON_ALL : null });
  } catch (error) {
    const codes: readonly ErrorCode[] = [ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST];
    if (!isCordoned || !(error instanceof KafkaError) || !codes.includes(error.errorCode)) throw error;
    terminal.error(warningLine(`broker ${id} cannot be cordoned, so new topics may still use it: ${error.message}`));
  }
}

async function carryOut(
  admin: BalanceAdmin,
  request: Request,
  moves: readonly Move[],
  resumed: readonly Move[],
  terminal: Terminal,
): Promise<void> {
  const clock = new SystemClock();
  const bar = new Progress("moving", terminal, clock);
  let printedMs = clock.monotonicMs();
  const progress = ({ copiedBytes, partitionsLeft, totalBytes }: MoveProgress): void => {
    const text = `${bytesText(copiedBytes)} of ${bytesText(totalBytes)}, ${counted(partitionsLeft, "partition")} left`;
    bar.update(copiedBytes, totalBytes, "bytes", ` ${text}`);
    if (terminal.interactive || clock.monotonicMs() - printedMs < PROGRESS_LINE_MS) return;
    printedMs = clock.monotonicMs();
    terminal.error(`moved ${text}\n`);
  };
  const warn = (text: string): void => {
    bar.end();
    terminal.error(warningLine(text));
  };
  try {
    await new Mover(
      { ...request, admin, clock, sleep: pause, rebalancer: "command", progress, warn },
      moves,
      resumed,
    ).run();
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`${error.message}; run the command again to resume`, { cause: error });
  } finally {
    bar.end();
  }
}

/** A topic may have been created between the plan and the cordon, or somebody may have cancelled a move. */
async function checkDrained(admin: BalanceAdmin, { brokers }: Layout): Promise<void> {
  const drained = brokers.filter(({ isCordoned }) => isCordoned).map(({ id }) => id);
  if (drained.length === 0) return;
  const left = (await admin.partitions(null)).find(({ replicas }) => replicas.some((id) => drained.includes(id)));
  if (left !== undefined)
    throw new UsageError(`partition ${keyOf(left)} is still on a drained node: run the command again`);
}
