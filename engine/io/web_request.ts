/** One HTTP request. No redirect is followed, and the response is not decompressed. */
export interface WebRequest {
  readonly signal: AbortSignal;
  readonly headers: Readonly<Record<string, string>>;
  /** Present: a POST. */
  readonly form?: URLSearchParams;
  /** Options of node:tls. */
  readonly tls?: object;
}
