import { UsageError } from "../../core/model/errors.ts";
import type { TlsSettings } from "../../core/config/tls_settings.ts";
import type * as TlsContexts from "../bun/tls_context.ts";

/** Why a listener could not use these settings now, or null. TLS is not loaded before the first call. */
export function tryTls(settings: TlsSettings): string | null {
  const { TlsIdentity } = require("../bun/tls_context.ts") as typeof TlsContexts;
  try {
    return new TlsIdentity(settings, { checksPeers: false }).problem;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return error.message;
  }
}
