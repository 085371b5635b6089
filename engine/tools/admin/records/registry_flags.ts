/** The flags with which `consume` and `produce` use a schema registry. */
import { UsageError } from "../../../core/model/errors.ts";
import { SystemClock } from "../../../io/clock.ts";
import { httpTransport } from "../../client/registry/http_transport.ts";
import { RegistryClient } from "../../client/registry/registry_client.ts";
import type { Flag, Flags } from "../../shell/command.ts";
import { clientFilePath } from "../../shell/connection_flags.ts";
import { registryOfFlag } from "../../shell/registry_file.ts";

export function registryFlag(purpose: string): Flag {
  return { kind: "optional", value: "URL", help: `${purpose} (default: schema.registry.url)` };
}

export const SUBJECT_FLAGS: Record<string, Flag> = {
  "value-subject": { kind: "text", value: "NAME", help: "subject of the values' schema (default: TOPIC-value)" },
  "value-version": { kind: "text", value: "N", help: "version of that subject (default: latest)" },
  "value-message": { kind: "text", value: "NAME", help: "Protobuf message of the values (default: the first)" },
  "key-subject": { kind: "text", value: "NAME", help: "encode keys too, by this subject" },
  "key-version": { kind: "text", value: "N", help: "version of that subject (default: latest)" },
  "key-message": { kind: "text", value: "NAME", help: "Protobuf message of the keys (default: the first)" },
};

/** Returns null without `--registry`. Throws UsageError. */
export function registryOf(flags: Flags): RegistryClient | null {
  if (!flags.has("registry")) {
    const stray = [...Object.keys(SUBJECT_FLAGS), "decode-keys"].find((name) => flags.has(name));
    if (stray !== undefined) throw new UsageError(`--${stray} needs --registry URL`);
    return null;
  }
  const path = clientFilePath(flags);
  const file = path === undefined ? null : { flag: "command-config", path };
  const clock = new SystemClock();
  return new RegistryClient(httpTransport(registryOfFlag("registry", flags.text("registry"), file), clock), clock);
}
