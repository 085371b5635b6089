import { plainAddress } from "../../io/net.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { clientHostOf } from "./client_host.ts";

export type ConnectionLimits = Pick<BrokerConfig, "number" | "text" | "listenerNumber" | "effectiveText">;

/** Kafka measures the connection rate over ten seconds, so a burst may use that much quota. */
const BURST_SECONDS = 10;

/** A token bucket for max.connection.creation.rate. */
export class CreationRate {
  #left = Infinity;
  #filledAt = 0;

  /** Returns how long the next connection must wait. */
  waitMs(perSecond: number, nowMs: number): number {
    const earned = ((nowMs - this.#filledAt) / 1000) * perSecond;
    this.#left = Math.min(perSecond * BURST_SECONDS, this.#left + earned);
    this.#filledAt = nowMs;
    return this.#left >= 1 ? 0 : Math.ceil(((1 - this.#left) / perSecond) * 1000);
  }

  take(): void {
    this.#left--;
  }
}

/** Returns the canonical form of an address. */
export function addressKey(address: string): string {
  return clientHostOf(plainAddress(address));
}

/** max.connections.per.ip and its overrides. Names of hosts count once they are resolved. */
export class AddressLimits {
  readonly #resolve: (host: string) => Promise<readonly string[]>;
  #text = "";
  #overrides = new Map<string, number>();

  constructor(resolve: (host: string) => Promise<readonly string[]>) {
    this.#resolve = resolve;
  }

  /** Returns the connection limit for this address. */
  of(address: string, config: ConnectionLimits): number {
    const text = config.text("max.connections.per.ip.overrides") ?? "";
    if (text !== this.#text) this.#read(text);
    return this.#overrides.get(addressKey(address)) ?? config.number("max.connections.per.ip");
  }

  /** `address:count` or `host:count`, separated by commas. */
  #read(text: string): void {
    const overrides = new Map<string, number>();
    this.#text = text;
    this.#overrides = overrides;
    for (const entry of text.split(",")) {
      const at = entry.lastIndexOf(":");
      const host = entry
        .slice(0, Math.max(at, 0))
        .trim()
        .replace(/^\[(.*)\]$/, "$1");
      const count = Number(entry.slice(at + 1));
      if (host === "" || !Number.isInteger(count)) continue;
      if (host.includes(":") || /^[\d.]+$/.test(host)) overrides.set(addressKey(host), count);
      else void this.#readName(host, count, overrides);
    }
  }

  async #readName(host: string, count: number, overrides: Map<string, number>): Promise<void> {
    for (const address of await this.#resolve(host)) overrides.set(addressKey(address), count);
  }
}
