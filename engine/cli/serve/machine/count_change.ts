/** Moves a machine's replicas to the brokers that it keeps, after their count was raised or lowered. */
import type { BalanceAdmin } from "../../../cluster/balance/balance_admin.ts";
import { addedBy, copiedBytes, keyOf } from "../../../cluster/balance/layout.ts";
import type { Move } from "../../../cluster/balance/layout.ts";
import { MOVES_AT_ONCE, Mover, SILENCE_MS_MAX } from "../../../cluster/balance/mover.ts";
import type { MoveProgress } from "../../../cluster/balance/mover.ts";
import { misfitText } from "../../../cluster/balance/plan_space.ts";
import { planSpread } from "../../../cluster/balance/plan_spread.ts";
import { SpaceCheck } from "../../../cluster/balance/space_check.ts";
import { survey } from "../../../cluster/balance/survey.ts";
import { clearThrottles, foreignMoves } from "../../../cluster/balance/throttles.ts";
import { Cluster } from "../../../cluster/client/cluster.ts";
import { securityTowardsBrokers } from "../../../cluster/client/peer_security.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import { allBrokers } from "../../../tools/client/brokers.ts";
import { moveReplicas, unregisterAll } from "../../../tools/admin/cluster/cluster_remove.ts";
import { planRemoval } from "../../../tools/admin/cluster/removal_plan.ts";
import { allPartitions } from "../../../tools/admin/replicas/reassignments.ts";
import { remoteBalanceAdmin } from "../../../tools/admin/replicas/remote_balance_admin.ts";
import type { Terminal } from "../../../tools/shell/command.ts";
import { requireSameRetention } from "./same_retention.ts";

const RESPONSE_MS_MAX = 35_000;
const PROGRESS_MS = 10_000;
/** Other machines that change their count at the same time can replace a move of this one. */
const ROUNDS_MAX = 5;
const NO_TERMINAL: Terminal = { out: ignore, error: ignore, drained: () => Promise.resolve(), interactive: false };

export interface CountChange {
  /** The first broker, and the config that has the credentials for it. */
  readonly server: string;
  readonly config: BrokerConfig;
  /** Node IDs. */
  readonly kept: readonly number[];
  readonly surplus: readonly number[];
  /** Asks the surplus brokers how many replicas they have, since ACLs can hide topics from the supervisor. */
  readonly surplusReplicas: () => Promise<number>;
  /** Its stop ends the change. */
  readonly lifetime: Lifetime;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Also unregisters the surplus brokers. Rejects with UsageError, KafkaError or ConnectionLost; a retry resumes. */
export async function changeCount(change: CountChange): Promise<void> {
  const { clock, config, server, surplus } = change;
  const options = { ...securityTowardsBrokers(config), answerMsMax: RESPONSE_MS_MAX };
  const cluster = await Cluster.connect(server, "millrace-supervisor", clock, options);
  const forget = change.lifetime.onStop(() => cluster.close());
  try {
    const removal = { ids: surplus, allowsFewer: false, allowsLoss: false };
    // A removal that is refused moves nothing.
    if (surplus.length > 0) planRemoval(await partitionsAfterMoves(cluster), await allBrokers(cluster), removal);
    if (surplus.length > 0) await requireNoneHidden(cluster, change);
    await requireSameRetention(cluster, [...change.kept, ...surplus]);
    await spread(remoteBalanceAdmin(cluster), change);
    if (surplus.length === 0) return;
    await moveReplicas(cluster, removal, NO_TERMINAL);
    requireNoneLeft(await change.surplusReplicas());
    await unregisterAll(cluster, surplus);
  } finally {
    forget();
    cluster.close();
  }
}

/** The replicas of topics that ACLs hide would stay behind after all others had moved. */
async function requireNoneHidden(cluster: Cluster, { surplus, surplusReplicas }: CountChange): Promise<void> {
  const visible = (await allPartitions(cluster)).flatMap(({ replicas }) =>
    replicas.filter((id) => surplus.includes(id)),
  );
  requireNoneLeft((await surplusReplicas()) - visible.length);
}

function requireNoneLeft(left: number): void {
  const advice = "if that lasts, add the brokers' user to super.users, or run the command as an administrator";
  if (left > 0) throw new UsageError(`${left} replicas would be left there: ${advice}`);
}

/** A partition that is being reassigned lists its old and its new replicas. */
async function partitionsAfterMoves(cluster: Cluster): ReturnType<typeof allPartitions> {
  const moving = new Set((await remoteBalanceAdmin(cluster).reassignments()).map(keyOf));
  return (await allPartitions(cluster)).filter((each) => !moving.has(keyOf(each)));
}

async function spread(admin: BalanceAdmin, change: CountChange): Promise<void> {
  const { clock, config, kept, lifetime, logger, surplus } = change;
  const pause = async (ms: number): Promise<void> => {
    await lifetime.sleep(ms);
    if (lifetime.isStopped) throw new UsageError("the service is stopping");
  };
  let loggedMs = clock.monotonicMs();
  const progress = (fields: MoveProgress): void => {
    if (clock.monotonicMs() - loggedMs < PROGRESS_MS) return;
    loggedMs = clock.monotonicMs();
    logger.info("replicas are moving between this machine's brokers", { ...fields });
  };
  const warn = (reason: string): void => logger.warn("the replicas move slowly", { reason });
  const limits = {
    rate: config.number("auto.replica.rebalance.throttle"),
    movesAtOnce: MOVES_AT_ONCE,
    silenceMsMax: SILENCE_MS_MAX,
  };
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const { layout, running } = await survey(admin, pause);
    const moves = planSpread(layout, kept, surplus);
    const own = running.filter(({ to }) => to.some((id) => kept.includes(id)));
    // The previous count has begun these, and they may be the reason why it was taken back.
    const outdated = running.filter((move) => addedBy(move).some((id) => surplus.includes(id)));
    if (outdated.length > 0) {
      await admin.reassign(outdated.map((move) => ({ ...move, to: move.from })));
      continue;
    }
    if (moves.length + running.length === 0) await clearThrottles(admin);
    if (moves.length + own.length === 0) return;
    const [foreign] = await foreignMoves(admin, running, "command");
    if (foreign !== undefined) throw new UsageError(`somebody else is reassigning ${keyOf(foreign)}`);
    const misfit = running.length > 0 ? null : await new SpaceCheck(admin).misfitAmong(moves);
    if (misfit !== null) throw new UsageError(`${misfitText(misfit)}: free some, or go back to the previous count`);
    logger.info("replicas move between this machine's brokers", {
      partitions: moves.length,
      bytes: copiedBytes(moves),
    });
    await new Mover(
      { ...limits, admin, clock, sleep: pause, rebalancer: "command", progress, warn },
      moves,
      running,
    ).run();
    if (await haveLanded(admin, moves, kept)) return;
  }
  throw new UsageError("other reassignments keep replacing those of this machine");
}

async function haveLanded(admin: BalanceAdmin, moves: readonly Move[], kept: readonly number[]): Promise<boolean> {
  const now = new Map((await admin.partitions(null)).map((each) => [keyOf(each), each.replicas]));
  return moves.every((move) =>
    move.to.every((id) => !kept.includes(id) || (now.get(keyOf(move))?.includes(id) ?? true)),
  );
}
