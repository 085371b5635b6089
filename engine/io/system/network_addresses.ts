import { networkInterfaces } from "node:os";

/** The addresses by which other machines may reach this one, IPv4 first. */
export function networkAddresses(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((ofInterface) => ofInterface ?? [])
    .filter(({ address, internal }) => !internal && !address.startsWith("fe80:"))
    .toSorted((one, other) => one.family.localeCompare(other.family))
    .map(({ address }) => address);
}
