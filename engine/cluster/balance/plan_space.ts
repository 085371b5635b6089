/** Which moves fit on their brokers' disks. A replica that has moved away counts until its files are really deleted. */
import { addedBy, keyOf } from "./layout.ts";
import type { Move } from "./layout.ts";

export interface VolumeSpace {
  readonly totalBytes: number;
  readonly usableBytes: number;
}

export interface BrokerSpace {
  readonly machine: string | undefined;
  /** One for each log directory. Empty if the broker does not tell, and then any move fits. */
  readonly volumes: readonly VolumeSpace[];
  /** What it has copied of the running moves, by `keyOf`. */
  readonly sizes: ReadonlyMap<string, number>;
}

export interface Misfit {
  readonly move: Move;
  readonly brokerId: number;
  readonly neededBytes: number;
  readonly usableBytes: number;
}

export interface SpacePlan {
  readonly fitting: readonly Move[];
  /** The first move that does not fit. */
  readonly misfit: Misfit | null;
}

/** A broker whose disk was full accepts records again from here on. */
const FLOOR_BYTES = 160 * 2 ** 20;
/** Producers go on writing while the copies are made. */
const GROWTH_SHARE = 0.5;
const GROWTH_BYTES_MAX = 8 * 2 ** 30;

/** Picks at most `countMax` of `due`, in order, that fit beside each other and beside the rest of the `running`. */
export function planSpace(
  brokers: ReadonlyMap<number, BrokerSpace>,
  running: readonly Move[],
  due: readonly Move[],
  countMax: number,
): SpacePlan {
  const claimed = new Map<string, number>();
  for (const move of running) {
    for (const [volume, bytes] of claim(brokers, claimed, move).claims) claimed.set(volume, bytes);
  }
  const fitting: Move[] = [];
  let first: Misfit | null = null;
  for (const move of due) {
    if (fitting.length >= countMax) break;
    const { claims, misfit } = claim(brokers, claimed, move);
    first ??= misfit;
    if (misfit !== null) continue;
    for (const [volume, bytes] of claims) claimed.set(volume, bytes);
    fitting.push(move);
  }
  return { fitting, misfit: first };
}

/** The claims on the move's volumes, with its own. The broker chooses the directory, so each must have the space. */
function claim(
  brokers: ReadonlyMap<number, BrokerSpace>,
  claimed: ReadonlyMap<string, number>,
  move: Move,
): { readonly claims: ReadonlyMap<string, number>; readonly misfit: Misfit | null } {
  const claims = new Map<string, number>();
  let misfit: Misfit | null = null;
  for (const brokerId of addedBy(move)) {
    const { machine, sizes, volumes = [] } = brokers.get(brokerId) ?? {};
    const leftBytes = Math.max(0, move.bytes - (sizes?.get(keyOf(move)) ?? 0));
    // The protocol does not name file systems. Two of one machine and size are taken for one, which only delays a move.
    const byName = Map.groupBy(volumes, ({ totalBytes }) => `${machine ?? brokerId} ${totalBytes}`);
    for (const [name, same] of byName) {
      const bytes = (claims.get(name) ?? claimed.get(name) ?? 0) + leftBytes;
      claims.set(name, bytes);
      const neededBytes = FLOOR_BYTES + bytes + Math.min(GROWTH_BYTES_MAX, bytes * GROWTH_SHARE);
      const usableBytes = Math.min(...same.map((volume) => volume.usableBytes));
      if (usableBytes < neededBytes) misfit ??= { move, brokerId, neededBytes, usableBytes };
    }
  }
  return { claims, misfit };
}

export function misfitText({ brokerId, move, neededBytes, usableBytes }: Misfit): string {
  const needed = Math.ceil(neededBytes / 2 ** 20);
  const usable = Math.floor(usableBytes / 2 ** 20);
  return `${keyOf(move)} needs ${needed} MiB of free space on broker ${brokerId}, which has ${usable} MiB`;
}
