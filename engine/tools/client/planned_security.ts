import { readClientSecurity } from "../../cluster/client/client_security.ts";
import type { ClientSecurity } from "../../cluster/client/client_security.ts";
import { UsageError } from "../../core/model/errors.ts";
import { readPem } from "../../io/system/pem_file.ts";
import type { ClientPlan } from "./client_properties.ts";
import { PEM_FILES } from "./librdkafka_properties.ts";

/** Reads the files that the plan names. Throws UsageError, with the properties' names as the user wrote them. */
export function plannedSecurity(plan: ClientPlan): ClientSecurity {
  const settings = new Map(plan.settings);
  for (const [javaName, name] of plan.usesTls ? plan.sources : []) {
    if (PEM_FILES.includes(name)) settings.set(javaName, readPem(name, settings.get(javaName)!));
  }
  try {
    return readClientSecurity((name) => settings.get(name) ?? null);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const asWritten = error.message.replace(/[a-z]+(\.[a-z]+)+/g, (name) => plan.sources.get(name) ?? name);
    throw new UsageError(asWritten, { cause: error });
  }
}
