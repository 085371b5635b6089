import type { Logger } from "../../io/logger.ts";
import { chosenListener, partAdvertised, securedListenersLeftOut } from "../../core/config/chosen_listener.ts";

export const DEFAULT_HOST = "127.0.0.1";
export const DEFAULT_PORT = 9092;

/** Adds the command line's address to `overrides`, so that it replaces the file's listeners. */
export function applyListenerFlags(
  flags: { readonly host: string | undefined; readonly port: number | undefined },
  properties: Map<string, string>,
  overrides: Map<string, string>,
  logger: Logger,
): void {
  const { host, port } = flags;
  const isAddressGiven = host !== undefined || port !== undefined;
  if (!isAddressGiven && !overrides.has("listeners")) return;
  if (!overrides.has("advertised.listeners")) {
    leaveOutAdvertised(properties, isAddressGiven ? "" : overrides.get("listeners")!, logger);
  }
  if (!isAddressGiven) return;
  const together = new Map([...properties, ...overrides]);
  const listener = chosenListener(together, host ?? DEFAULT_HOST, port ?? DEFAULT_PORT);
  overrides.set("listeners", listener);
  const leftOut = securedListenersLeftOut(together, listener).join(",");
  if (leftOut === "") return;
  const text = "--port and --host open one listener only: use --set listeners to keep the secured ones";
  logger.warn(text, { listener, leftOut });
}

/** Drops advertised addresses whose names are not in `listeners`: they could direct clients to another server. */
function leaveOutAdvertised(properties: Map<string, string>, listeners: string, logger: Logger): void {
  const { kept, leftOut } = partAdvertised(properties.get("advertised.listeners") ?? "", listeners);
  if (kept === "") properties.delete("advertised.listeners");
  else properties.set("advertised.listeners", kept);
  if (leftOut === "") return;
  const winner = listeners === "" ? "--port and --host win" : "--set listeners wins";
  const advice = "to advertise an address all the same, give it with --set";
  logger.warn(`${winner} over advertised.listeners of the file: ${advice}`, { advertised: leftOut });
}
