/** Checks what goes into URLs and headers. No message repeats a value, which may be a secret. */
import type { Credentials } from "../../core/config/remote_settings.ts";
import { UsageError } from "../../core/model/errors.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

const PRINTABLE_ASCII = /^[ -~]+$/;
const NO_CONTROLS = /^\P{Cc}+$/u;

/** Trimmed, because a value that was made with `echo` ends with a line feed. */
export function variable(env: Environment, name: string): string | undefined {
  return env[name]?.trim() || undefined;
}

/** Returns it trimmed. Throws UsageError. */
export function checked(what: string, value: string, allowed: RegExp = NO_CONTROLS): string {
  if (allowed.test(value.trim())) return value.trim();
  throw new UsageError(`the S3 ${what} has a line break or another character that is not allowed`);
}

/** Throws UsageError. */
export function checkedCredentials({ accessKeyId, secretAccessKey, sessionToken }: Credentials): Credentials {
  return {
    accessKeyId: checked("access key ID", accessKeyId, PRINTABLE_ASCII),
    secretAccessKey: checked("secret access key", secretAccessKey),
    sessionToken: sessionToken?.trim() ? checked("session token", sessionToken, PRINTABLE_ASCII) : null,
  };
}
