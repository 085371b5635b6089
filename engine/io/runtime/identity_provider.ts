/** HTTP requests to an identity provider, bounded in time and size. */
import type { TlsSettings } from "../../core/config/tls_settings.ts";
import { requestOnce } from "../bun/web.ts";
import { ownKeyOf, readStore, trustedCertificatesOf } from "../pki/tls_stores.ts";

export interface ProviderRequest {
  /** From the `ssl.*` options of the JAAS line. */
  readonly tls: TlsSettings;
  /** Present: a POST with credentials, which follows no redirect. */
  readonly form?: { readonly authorization: string; readonly fields: Record<string, string> };
}

const RESPONSE_MS_MAX = 10_000;
const RESPONSE_BYTES_MAX = 1024 * 1024;
const REDIRECTS_MAX = 5;

/** The body of a successful response. Rejects with an Error whose message holds no secret. */
export async function askProvider(url: URL, { form, tls }: ProviderRequest): Promise<string> {
  const done = new AbortController();
  const request = {
    signal: AbortSignal.any([done.signal, AbortSignal.timeout(RESPONSE_MS_MAX)]),
    headers: {
      accept: "application/json",
      // A compressed body could exceed the limit within one chunk.
      "accept-encoding": "identity",
      ...(form !== undefined && { authorization: form.authorization }),
    },
    ...(form !== undefined && { form: new URLSearchParams(form.fields) }),
    ...(url.protocol === "https:" && { tls: tlsOptions(tls) }),
  };
  try {
    for (let at = url, redirects = 0; ; redirects++) {
      const response = await requestOnce(at, request);
      if (response.ok) return await boundedText(response, RESPONSE_BYTES_MAX);
      const location = response.headers.get("location");
      const next = location === null || form !== undefined ? null : URL.parse(location, at.href);
      // As in Java, a redirect keeps the protocol: it never leaves TLS.
      if (next?.protocol !== url.protocol || redirects === REDIRECTS_MAX) {
        const advice = form === undefined ? "" : ": look at the client's id and secret";
        throw new Error(`status ${response.status}${advice}`);
      }
      at = next;
    }
  } finally {
    done.abort(); // ends the download of bodies that were not read to their end
  }
}

export async function boundedText({ body }: Response, bytesMax: number): Promise<string> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    length += chunk.length;
    if (length > bytesMax) throw new Error(`it is longer than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** The stores are read for each request, so renewed files are picked up. */
export function tlsOptions({ keyPassword, keystore, truststore }: TlsSettings): object {
  const own = keystore && ownKeyOf(keystore, readStore(keystore, "ssl.keystore"), keyPassword);
  const ca = truststore && trustedCertificatesOf(truststore, readStore(truststore, "ssl.truststore"));
  return {
    ...(own !== null && { key: own.key, cert: own.chain.join("\n"), passphrase: own.passphrase }),
    ...(ca !== null && { ca, allowPartialTrustChain: true }),
  };
}
