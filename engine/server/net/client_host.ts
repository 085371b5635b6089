import { inFull } from "../../core/base/ip_address.ts";

/**
 * A client's address as Kafka tells and stores it: a slash, then the address; IPv6 in full, without zeros
 * in front of a group.
 */
export function clientHostOf(remoteAddress: string): string {
  return `/${remoteAddress.includes(":") ? inFull(remoteAddress) : remoteAddress}`;
}
