/** The process of one broker under a supervisor. It prints no ready line and opens no health port. */
import { FIRST_SLOT } from "../../../core/config/machine_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { ignore } from "../../../io/async/wait.ts";
import { processorShare, shareMachine } from "../../../io/machine_share.ts";
import { setLocalRoutes } from "../../../io/runtime/local_routes.ts";
import { systemPlatform } from "../../../io/runtime/system_platform.ts";
import { releaseVersion } from "../../../io/system/version.ts";
import { Flags } from "../../../tools/shell/command.ts";
import type { Terminal } from "../../../tools/shell/command.ts";
import { errorLine } from "../../../tools/shell/error_line.ts";
import { isForPeople } from "../../../tools/shell/process.ts";
import { Signals } from "../../../tools/shell/signals.ts";
import type * as Usage from "../../../tools/ui/broker_usage.ts";
import { processUse } from "../../../tools/ui/ui_host.ts";
import { openLog } from "../node_log.ts";
import { DataGone } from "../node_start.ts";
import type { NodeStatus } from "../node_status.ts";
import { addressesOf } from "../ready_lines.ts";
import { serveNode } from "../serve_node.ts";
import type { NodeOwner, ReadyNode } from "../serve_node.ts";
import { keepUiAddress } from "../serve_ui.ts";
import { configOf } from "./assigned_config.ts";
import { machineRoutes } from "./machine_routes.ts";
import type { Replies, Assignment, FromBroker, Question, ServingBroker, ToBroker } from "./messages.ts";
import { placeOf } from "./slot_properties.ts";

const REPLIES: { readonly [Q in Question]: (status: NodeStatus) => Replies[Q] | Promise<Replies[Q]> } = {
  health: (status) => status.health(),
  serving: (status) => status.serving(),
  strict: (status) => status.strict(),
  metrics: (status) => status.nodeMetrics()?.scrape(true) ?? null,
  metricsWithoutNames: (status) => status.nodeMetrics()?.scrape(false) ?? null,
  replicas: ({ node }) => (node === null ? null : node.broker!.store.image.tally.replicasOn(node.nodeId)),
  usage({ node }) {
    const { usageOf } = require("../../../tools/ui/broker_usage.ts") as typeof Usage;
    return node === null ? null : usageOf(node.broker!, processUse);
  },
};

/** Resolves to the exit code. */
export async function serveSupervised(terminal: Terminal): Promise<number> {
  const assigned = Promise.withResolvers<Assignment>();
  const status = Promise.withResolvers<NodeStatus>();
  const stop = Promise.withResolvers<string>();
  let isStoppable = false;
  let neighbours: PromiseWithResolvers<readonly Usage.Neighbour[]> | null = null;
  const onMessage = async (message: ToBroker): Promise<void> => {
    if (message.kind === "routes") return setLocalRoutes(message.routes);
    if (message.kind === "neighbours") {
      neighbours?.resolve(message.neighbours);
      return void (neighbours = null);
    }
    if (message.kind === "start") {
      setLocalRoutes(message.assignment.routes);
      return assigned.resolve(message.assignment);
    }
    // A broker that is still looking for its cluster has nothing open.
    if (message.kind === "stop") return isStoppable ? stop.resolve(message.signal) : process.exit(1);
    const { question } = message;
    await send({ kind: "reply", question, reply: await REPLIES[question](await status.promise) });
  };
  // The operating system does this where it can. A controlled shutdown would keep the next supervisor from starting.
  const onOrphaned = (): void => void process.kill(process.pid, "SIGKILL");
  process.on("message", (message: ToBroker) => void onMessage(message)).on("disconnect", onOrphaned);
  try {
    return await serveAssignment(await assigned.promise, terminal, {
      serveStatus(own) {
        status.resolve(own);
        return { stop: ignore };
      },
      listenForStop() {
        isStoppable = true;
        return stop.promise;
      },
      neighbours() {
        if (neighbours === null) void send({ kind: "askNeighbours" });
        return (neighbours ??= Promise.withResolvers()).promise;
      },
    });
  } catch (error) {
    if (!isForPeople(error)) throw error;
    await send({ kind: "failed", reason: errorLine(error), isDataGone: error instanceof DataGone });
    return 1;
  } finally {
    process.off("disconnect", onOrphaned);
    await lastSent;
    process.disconnect!();
  }
}

function serveAssignment(
  assignment: Assignment,
  terminal: Terminal,
  channel: Pick<NodeOwner, "serveStatus" | "listenForStop" | "neighbours">,
): Promise<number> {
  if (assignment.version !== releaseVersion()) {
    throw new UsageError(`release ${releaseVersion()} was installed over ${assignment.version}: restart the service`);
  }
  shareMachine(assignment.brokers);
  keepUiAddress(assignment.ui);
  const flags = new Flags(assignment.flags);
  const platform = systemPlatform();
  const log = openLog(flags, platform.clock, terminal, { slot: assignment.slot });
  log.settings.problems.push(...assignment.problems);
  // systemd signals all processes of a service at once, and the supervisor decides the order in which they stop.
  void new Signals(platform.clock).first.then((signal) => send({ kind: "signalled", signal }));
  return serveNode({ ...assignment, flags, config: configOf(assignment) }, platform, log, {
    ...channel,
    configWith: (place) => configOf(assignment, place),
    placed(config) {
      const place = placeOf(config, platform.hostName);
      // The first broker connects to its own controller before the supervisor can respond.
      if (assignment.slot === FIRST_SLOT) setLocalRoutes(machineRoutes(config, place, [FIRST_SLOT]));
      void send({ kind: "placed", place });
    },
    ready(ready) {
      void send({ kind: "ready", broker: described(ready) });
      tellOfShedReplicas(ready);
    },
    removed: ({ broker, nodeId }) =>
      void send({ kind: "removed", replicas: broker!.store.image.tally.replicasOn(nodeId) }),
  });
}

function tellOfShedReplicas({ node: { broker, nodeId } }: ReadyNode): void {
  const { store } = broker!;
  let count = store.image.tally.replicasOn(nodeId);
  store.onImage(({ tally }) => {
    if (tally.replicasOn(nodeId) < count) void send({ kind: "shed" });
    count = tally.replicasOn(nodeId);
  });
}

function described({ node: { broker, nodeId }, ui, text }: ReadyNode): ServingBroker {
  return {
    nodeId,
    addresses: addressesOf(broker!),
    dirs: broker!.store.directories.map(({ dir }) => dir),
    budgetBytes: broker!.memory.budget.totalBytes,
    processors: processorShare(),
    text,
    ui,
  };
}

let lastSent: Promise<unknown> = Promise.resolve();

function send(message: FromBroker): Promise<unknown> {
  if (process.connected) lastSent = new Promise((resolve) => process.send!(message, resolve));
  return lastSent;
}
