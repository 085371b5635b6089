import { EVERY_ADDRESS, formatHostAndPort, parseListener, protocolOf } from "./listener.ts";

type Texts = ReadonlyMap<string, string>;

const THIS_MACHINE: ReadonlySet<string> = new Set(["localhost", "127.0.0.1", "::1"]);

/**
 * The one listener of a broker that was given an address beside its properties. It has the name of the
 * listener that it stands for, so that what the properties say of that name holds on: the first that is
 * advertised or listed, is no controller's, and is served in the clear, if there is one. But a plaintext
 * listener never moves to where others can reach it while a secured one is there to be taken.
 */
export function chosenListener(properties: Texts, host: string, port: number): string {
  const named = ["advertised.listeners", "listeners"].flatMap((name) => entriesOf(properties.get(name)));
  const controllers = entriesOf(properties.get("controller.listener.names"))
    .map((name) => name.toUpperCase());
  const protocolMap = properties.get("listener.security.protocol.map") ?? "";
  const names = named
    .map((text) => parseListener(text)?.name)
    .filter((name) => name !== undefined && !controllers.includes(name));
  const isPlain = (name: string | undefined) => protocolOf(name!, protocolMap) === "PLAINTEXT";
  const plain = names.find(isPlain);
  const isServedThere = entriesOf(properties.get("listeners")).map(parseListener).some((listener) =>
    listener !== null && listener.name === plain && ["", host, ...EVERY_ADDRESS].includes(listener.host));
  const mayStayPlain = THIS_MACHINE.has(host) || isServedThere;
  const name = (mayStayPlain ? plain : names.find((each) => !isPlain(each))) ?? names[0];
  return `${name ?? "PLAINTEXT"}://${formatHostAndPort(host, port)}`;
}

/** The secured listeners of the properties that are not opened beside `chosen`. */
export function securedListenersLeftOut(properties: Texts, chosen: string): string[] {
  const map = properties.get("listener.security.protocol.map") ?? "";
  const kept = [parseListener(chosen)?.name, ...entriesOf(properties.get("controller.listener.names"))];
  return entriesOf(properties.get("listeners")).flatMap((text) => parseListener(text)?.name ?? [])
    .filter((name) => !kept.includes(name) && (protocolOf(name, map) ?? "PLAINTEXT") !== "PLAINTEXT");
}

/** Parts `advertised.listeners` into what belongs to `listeners` and what to listeners that are gone. */
export function partAdvertised(advertised: string, listeners: string): { kept: string; leftOut: string } {
  const names = new Set(entriesOf(listeners).map((text) => parseListener(text)?.name));
  const entries = entriesOf(advertised).map((text) => ({ text, name: parseListener(text)?.name }));
  const isGone = ({ name }: { name: string | undefined }) => name !== undefined && !names.has(name);
  const textOf = (some: typeof entries) => some.map(({ text }) => text).join(",");
  return { kept: textOf(entries.filter((entry) => !isGone(entry))), leftOut: textOf(entries.filter(isGone)) };
}

function entriesOf(text: string | undefined): string[] {
  return (text ?? "").split(",").map((part) => part.trim()).filter((part) => part !== "");
}
