import { EVERY_ADDRESS, canonicalHost, formatHostAndPort, parseListener, protocolOf } from "./listener.ts";

type Texts = ReadonlyMap<string, string>;

/**
 * Builds the single listener of a broker whose address is overridden. It reuses a configured name, so that per-listener
 * settings still apply: that of the listener which has this address, or else the first secured one, or else the first.
 * Beside a secured listener, plaintext is thus served only at an address where the properties serve it too.
 */
export function chosenListener(properties: Texts, host: string, port: number): string {
  const named = ["advertised.listeners", "listeners"].flatMap((name) => entriesOf(properties.get(name)));
  const controllers = entriesOf(properties.get("controller.listener.names")).map((name) => name.toUpperCase());
  const protocolMap = properties.get("listener.security.protocol.map") ?? "";
  const names = named
    .map((text) => parseListener(text)?.name)
    .filter((name) => name !== undefined && !controllers.includes(name));
  const owner = entriesOf(properties.get("listeners"))
    .flatMap((text) => parseListener(text) ?? [])
    .filter((listener) => listener.port === port && names.includes(listener.name))
    .find(({ host: own }) => own === "" || EVERY_ADDRESS.has(own) || canonicalHost(own) === canonicalHost(host));
  const name = owner?.name ?? names.find((each) => protocolOf(each!, protocolMap) !== "PLAINTEXT") ?? names[0];
  return `${name ?? "PLAINTEXT"}://${formatHostAndPort(host, port)}`;
}

/** Returns the configured secured listeners that are dropped in favor of `chosen`. */
export function securedListenersLeftOut(properties: Texts, chosen: string): string[] {
  const map = properties.get("listener.security.protocol.map") ?? "";
  const kept = [parseListener(chosen)?.name, ...entriesOf(properties.get("controller.listener.names"))];
  return entriesOf(properties.get("listeners"))
    .flatMap((text) => parseListener(text)?.name ?? [])
    .filter((name) => !kept.includes(name) && (protocolOf(name, map) ?? "PLAINTEXT") !== "PLAINTEXT");
}

/** Splits `advertised.listeners` into the entries that match `listeners` and those whose listener was dropped. */
export function partAdvertised(advertised: string, listeners: string): { kept: string; leftOut: string } {
  const names = new Set(entriesOf(listeners).map((text) => parseListener(text)?.name));
  const entries = entriesOf(advertised).map((text) => ({ text, name: parseListener(text)?.name }));
  const isGone = ({ name }: { name: string | undefined }) => name !== undefined && !names.has(name);
  const textOf = (some: typeof entries) => some.map(({ text }) => text).join(",");
  return { kept: textOf(entries.filter((entry) => !isGone(entry))), leftOut: textOf(entries.filter(isGone)) };
}

function entriesOf(text: string | undefined): string[] {
  return (text ?? "")
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}
