import type { TlsSettings } from "../../core/config/tls_settings.ts";
import { requestOnce } from "../bun/web.ts";
import { boundedText, tlsOptions } from "./identity_provider.ts";

export interface GetRequest {
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: TlsSettings;
  readonly signal: AbortSignal;
  readonly bytesMax: number;
}

export interface TextResponse {
  readonly status: number;
  readonly body: string;
}

/** One GET, which follows no redirect. Resolves for any status. */
export async function getText(url: URL, { bytesMax, headers, signal, tls }: GetRequest): Promise<TextResponse> {
  const response = await requestOnce(url, {
    signal,
    // A compressed body could exceed the limit within one chunk.
    headers: { ...headers, "accept-encoding": "identity" },
    ...(url.protocol === "https:" && { tls: tlsOptions(tls) }),
  });
  return { status: response.status, body: await boundedText(response, bytesMax) };
}
