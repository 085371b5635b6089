import type { Clock } from "../../../io/clock.ts";
import { getText } from "../../../io/runtime/web.ts";
import type { RegistrySettings } from "./registry_settings.ts";
import { RegistryClientError } from "./transport.ts";
import type { RegistryTransport } from "./transport.ts";

const RESPONSE_MS_MAX = 10_000;
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;

/** Follows no redirect, so the login goes to the configured URLs alone. */
export function httpTransport({ authorization, tls, urls }: RegistrySettings, clock: Clock): RegistryTransport {
  const headers = {
    accept: "application/vnd.schemaregistry.v1+json, application/json",
    ...(authorization !== null && { authorization }),
  };
  let preferred = 0;
  return async (path, query) => {
    const failures: string[] = [];
    for (const at of urls.map((_, step) => (preferred + step) % urls.length)) {
      const control = new AbortController();
      const cancel = clock.after(RESPONSE_MS_MAX, () => control.abort());
      try {
        const url = new URL(urls[at] + path + (query === "" ? "" : `?${query}`));
        const response = await getText(url, { headers, tls, signal: control.signal, bytesMax: RESPONSE_BYTES_MAX });
        preferred = response.status < 500 ? at : (at + 1) % urls.length;
        return response;
      } catch (error) {
        const reason = control.signal.aborted ? `no response in ${RESPONSE_MS_MAX} ms` : reasonOf(error as Error);
        failures.push(`${urls[at]}: ${reason}`);
      } finally {
        cancel();
        control.abort(); // ends the download of a body that is too long
      }
    }
    throw new RegistryClientError("unavailable", `the schema registry is unavailable (${failures.join("; ")})`);
  };
}

/** Bun appends advice that is meant for the programmer who calls `fetch`. */
function reasonOf({ message }: Error): string {
  return message.replace(/\.?\s*For more information, pass `verbose: true`.*/s, "");
}
