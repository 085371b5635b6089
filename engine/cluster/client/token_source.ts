import { readTlsSettings } from "../../core/config/tls_settings.ts";
import type { SettingText } from "../../core/config/tls_settings.ts";
import { UsageError } from "../../core/model/errors.ts";
import { askProvider, readFileAt } from "../../io/runtime/web.ts";

/** Returns a current token, from a file or from an identity provider that accepts the client secret. */
export type TokenSource = () => Promise<string>;

/**
 * Gets tokens from `sasl.oauthbearer.token.endpoint.url`, with the id and the secret from
 * `sasl.oauthbearer.client.credentials.*`, or from the login module's options as older clients have them. Throws
 * UsageError, and the source rejects with it.
 */
export function tokenSource(textOf: SettingText, options: ReadonlyMap<string, string>): TokenSource {
  const key = "sasl.oauthbearer.token.endpoint.url";
  const text = textOf(key) ?? "";
  if (!URL.canParse(text) || !/^(https?|file):/.test(text)) {
    throw new UsageError(`${key}: set it to the token endpoint, https://..., or a token file, file:///...`);
  }
  const url = new URL(text);
  if (url.protocol === "file:") {
    return () => withUsageError(url.pathname, async () => (await readFileAt(url)).trim());
  }
  const credential = "sasl.oauthbearer.client.credentials.client";
  const id = textOf(`${credential}.id`) ?? options.get("clientId");
  const secret = textOf(`${credential}.secret`) ?? options.get("clientSecret");
  if (id === undefined || secret === undefined) {
    throw new UsageError(`set ${credential}.id and ${credential}.secret`);
  }
  const scope = textOf("sasl.oauthbearer.scope") ?? options.get("scope");
  const fields = { grant_type: "client_credentials", ...(scope !== undefined && { scope }) };
  const authorization = `Basic ${Buffer.from(`${id}:${secret}`).toString("base64")}`;
  const problems: string[] = [];
  const tls = readTlsSettings((name) => options.get(name) ?? null, problems);
  if (problems.length > 0) throw new UsageError(`sasl.jaas.config: ${problems.join("; ")}`);
  return () =>
    withUsageError(url.origin, async () => {
      const body = await askProvider(url, { tls, form: { authorization, fields } });
      const { access_token: token } = JSON.parse(body) as { access_token?: unknown };
      if (typeof token !== "string") throw new Error("the response has no access_token");
      return token;
    });
}

async function withUsageError(place: string, get: TokenSource): Promise<string> {
  try {
    return await get();
  } catch (error) {
    throw new UsageError(`${place} returned no token: ${(error as Error).message}`, { cause: error });
  }
}
