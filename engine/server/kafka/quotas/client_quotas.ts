import type { Clock } from "../../../io/clock.ts";
import { plainAddress } from "../../../io/net.ts";
import { sha256 } from "../../../io/crypto/sha256.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { ACT_IN_CLUSTER } from "../../security/needs.ts";
import { QuotaRules } from "../../security/quota_rules.ts";
import type { QuotaKind } from "../../security/quota_rules.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { isLoopback } from "../../../core/config/listener.ts";
import type { Caller, MutationQuota, NodeCall, Quotas } from "../call.ts";
import { clientHostOf } from "../../net/client_host.ts";
import { Credit } from "./credit.ts";
import { WindowedRate } from "./windowed_rate.ts";
import type { Windows } from "./windowed_rate.ts";

/** The number of (user, client id) pairs whose quotas are cached. The cache is cleared when full. */
const ACCOUNTS_MAX = 10_000;
/** The number of separate meters. Clients beyond it share an overflow meter. */
const SHARES_MAX = 100_000;
const KEY_LENGTH_MAX = 256;
const FORGET_EVERY_MS = 10_000;

const DATABASE_WRITE = 1005;
const PRODUCE = 0;
const FETCH = 1;
const OF_BROKERS: ReadonlySet<string> = new Set(["WriteTxnMarkers", "ReplicaStream"]);

/** Whether `charge` does not throttle the request. Consumer fetches are charged with their response. */
function isExempt(call: NodeCall): boolean {
  if (!OF_BROKERS.has(call.api.name)) return call.api.key === FETCH;
  return call.services.access?.permissionsOf(call).has(ACT_IN_CLUSTER) !== false;
}

interface Limited<Meter> {
  readonly limit: number;
  readonly meter: Meter;
}

/** The quotas of one (user, client id) pair. */
interface Account {
  readonly produced: Limited<WindowedRate> | null;
  readonly fetched: Limited<WindowedRate> | null;
  readonly time: Limited<WindowedRate> | null;
  readonly changes: Limited<Credit> | null;
}

export interface QuotaEnvironment {
  readonly clock: Clock;
  readonly config: () => BrokerConfig;
}

/**
 * Measures client usage and computes throttle times. As in Kafka, excess is accepted and repaid by a delay.
 *
 * Owner: the Broker, which calls it only while quotas exist. Concurrency: none. Errors: none.
 */
export class ClientQuotas implements Quotas {
  readonly #clock: Clock;
  readonly #windows: Windows;
  readonly #mutationWindows: Windows;
  readonly #rules = new QuotaRules();
  #accounts = new Map<string, Map<string, Account>>();
  #accountCount = 0;
  readonly #rates = new Map<string, WindowedRate>();
  readonly #credits = new Map<string, Limited<Credit>>();
  #forgotAtMs = 0;

  constructor({ clock, config }: QuotaEnvironment) {
    this.#clock = clock;
    const now = config();
    this.#windows = { count: now.number("quota.window.num"), ms: now.number("quota.window.size.seconds") * 1000 };
    this.#mutationWindows = {
      count: now.number("controller.quota.window.num"),
      ms: now.number("controller.quota.window.size.seconds") * 1000,
    };
  }

  /** Returns whether clients have quotas now. */
  follow(image: MetadataImage): boolean {
    if (this.#rules.follow(image)) this.#forgetAccounts();
    const kinds: QuotaKind[] = [
      "producer_byte_rate",
      "consumer_byte_rate",
      "request_percentage",
      "controller_mutation_rate",
    ];
    return kinds.some((kind) => this.#rules.has(kind));
  }

  charge(call: NodeCall): number {
    const { produced, time } = this.#accountOf(call.caller, call.clientId);
    const nowMs = this.#clock.monotonicMs();
    let waitMs = 0;
    if (produced !== null && (call.api.key === PRODUCE || call.api.key === DATABASE_WRITE)) {
      produced.meter.record(call.header.frameBytes, nowMs);
      waitMs = produced.meter.waitMs(produced.limit, nowMs);
    }
    return isExempt(call) ? waitMs : Math.max(waitMs, this.#timeWaitMs(time, nowMs));
  }

  #timeWaitMs(time: Account["time"], nowMs: number): number {
    return time === null ? 0 : Math.min(time.meter.waitMs(time.limit, nowMs), this.#windows.ms);
  }

  chargeFetched(call: NodeCall, byteCount: number): number {
    const { fetched, time } = this.#accountOf(call.caller, call.clientId);
    const nowMs = this.#clock.monotonicMs();
    const timeMs = this.#timeWaitMs(time, nowMs);
    if (fetched === null || byteCount === 0) return timeMs;
    const { limit, meter } = fetched;
    const isFirst = meter.isOver(nowMs);
    meter.record(byteCount, nowMs);
    const waitMs = meter.waitMs(limit, nowMs);
    if (timeMs === 0 && (waitMs === 0 || isFirst)) return waitMs === 0 ? 0 : -waitMs;
    meter.record(-byteCount, nowMs);
    return Math.max(waitMs, timeMs);
  }

  chargeAcquired(call: NodeCall, byteCount: number): number {
    const { fetched, time } = this.#accountOf(call.caller, call.clientId);
    const nowMs = this.#clock.monotonicMs();
    if (byteCount > 0) fetched?.meter.record(byteCount, nowMs);
    return Math.max(fetched?.meter.waitMs(fetched.limit, nowMs) ?? 0, this.#timeWaitMs(time, nowMs));
  }

  fetchBytesMax({ caller, clientId }: NodeCall): number {
    const { fetched } = this.#accountOf(caller, clientId);
    if (fetched === null) return Infinity;
    return (fetched.limit * (this.#windows.count - 1) * this.#windows.ms) / 1000;
  }

  mutationsOf({ caller, clientId }: NodeCall): MutationQuota | null {
    const { changes } = this.#accountOf(caller, clientId);
    if (changes === null) return null;
    const { limit, meter } = changes;
    return {
      waitMs: () => meter.waitMs(limit, this.#clock.monotonicMs()),
      take: (partitions) => meter.take(partitions, limit, this.#clock.monotonicMs()),
    };
  }

  worked(caller: Caller, clientId: string | null, workedMs: number): void {
    const { time } = this.#accountOf(caller, clientId);
    // The unit is one percent of a CPU second.
    time?.meter.record(workedMs / 10, this.#clock.monotonicMs());
  }

  /** Returns how long to hold a new connection from this address before closing it, or 0 to accept it. */
  connectionWaitMs(address: string): number {
    const plain = plainAddress(address);
    const forms = [plain, clientHostOf(plain).slice(1), ...(isLoopback(plain) ? ["localhost"] : [])];
    const limit = this.#rules.ofAddress(forms);
    if (limit === null) return 0;
    this.#forgetIdle();
    const meter = this.#rateOf("connection_creation_rate", address);
    const nowMs = this.#clock.monotonicMs();
    meter.record(1, nowMs);
    const waitMs = Math.min(meter.waitMs(limit, nowMs), this.#windows.ms);
    if (waitMs > 0) meter.record(-1, nowMs);
    return waitMs;
  }

  #accountOf({ principal }: Caller, clientId: string | null): Account {
    const id = clientId ?? "";
    const known = this.#accounts.get(principal.name)?.get(keyOf(id));
    if (known !== undefined) return known;
    this.#forgetIdle();
    if (this.#accountCount >= ACCOUNTS_MAX) this.#forgetAccounts();
    const account: Account = {
      produced: this.#limitedRate("producer_byte_rate", principal.name, id),
      fetched: this.#limitedRate("consumer_byte_rate", principal.name, id),
      time: this.#limitedRate("request_percentage", principal.name, id),
      changes: this.#limitedCredit(principal.name, id),
    };
    const ofUser = this.#accounts.get(principal.name) ?? new Map<string, Account>();
    this.#accounts.set(principal.name, ofUser.set(keyOf(id), account));
    this.#accountCount++;
    return account;
  }

  #forgetAccounts(): void {
    this.#accounts = new Map();
    this.#accountCount = 0;
  }

  #limitedRate(kind: QuotaKind, user: string, clientId: string): Limited<WindowedRate> | null {
    const found = this.#rules.ofClient(kind, user, clientId);
    return found === null ? null : { limit: found.limit, meter: this.#rateOf(kind, keyOf(found.sharedBy)) };
  }

  #limitedCredit(user: string, clientId: string): Limited<Credit> | null {
    const found = this.#rules.ofClient("controller_mutation_rate", user, clientId);
    if (found === null) return null;
    const { limit } = found;
    const sharedBy = keyOf(found.sharedBy);
    const key = this.#credits.size < SHARES_MAX || this.#credits.has(sharedBy) ? sharedBy : "";
    const limited = { limit, meter: this.#credits.get(key)?.meter ?? new Credit(this.#mutationWindows) };
    this.#credits.set(key, limited);
    return limited;
  }

  #rateOf(kind: QuotaKind, sharedBy: string): WindowedRate {
    const own = `${kind} ${sharedBy}`;
    const key = this.#rates.size < SHARES_MAX || this.#rates.has(own) ? own : kind;
    const rate = this.#rates.get(key) ?? new WindowedRate(this.#windows);
    this.#rates.set(key, rate);
    return rate;
  }

  /** Evicts idle meters, which are equivalent to new ones. */
  #forgetIdle(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#forgotAtMs < FORGET_EVERY_MS) return;
    this.#forgotAtMs = nowMs;
    for (const [key, rate] of this.#rates) if (rate.isOver(nowMs)) this.#rates.delete(key);
    for (const [key, { limit, meter }] of this.#credits) {
      if (meter.isOver(limit, nowMs)) this.#credits.delete(key);
    }
    // Cached accounts still reference the evicted meters.
    this.#forgetAccounts();
  }
}

/** Hashes long keys to bound memory, since a client id can be 32 KiB. */
function keyOf(text: string): string {
  return text.length <= KEY_LENGTH_MAX ? text : `\0${sha256(text)}`;
}
