import { EVERY_ADDRESS, formatHostAndPort, parseListener, protocolOf } from "./listener.ts";

type Texts = ReadonlyMap<string, string>;

const THIS_MACHINE: ReadonlySet<string> = new Set(["localhost", "127.0.0.1", "::1"]);

/**
 * Builds the single listener of a broker whose address is overridden. It reuses a configured name, so that per-listener
 * settings still apply: preferably the first advertised or listed plaintext, non-controller listener. If a secured
 * listener exists, it is used rather than exposing the plaintext one on a new non-loopback address.
 */
export function chosenListener(properties: Texts, host: string, port: number): string {
  const named = ["advertised.listeners", "listeners"].flatMap((name) => entriesOf(properties.get(name)));
  const controllers = entriesOf(properties.get("controller.listener.names")).map((name) => name.toUpperCase());
  const protocolMap = properties.get("listener.security.protocol.map") ?? "";
  const names = named
    .map((text) => parseListener(text)?.name)
    .filter((name) => name !== undefined && !controllers.includes(name));
  const isPlain = (name: string | undefined) => protocolOf(name!, protocolMap) === "PLAINTEXT";
  const plain = names.find(isPlain);
  const isServedThere = entriesOf(properties.get("listeners"))
    .map(parseListener)
    .some(
      (listener) =>
        listener !== null && listener.name === plain && ["", host, ...EVERY_ADDRESS].includes(listener.host),
    );
  const mayStayPlain = THIS_MACHINE.has(host) || isServedThere;
  const name = (mayStayPlain ? plain : names.find((each) => !isPlain(each))) ?? names[0];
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
