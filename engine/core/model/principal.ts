/** A connection's identity, written `User:alice` in Kafka. Users always authenticate with the type `User`. */
export interface Principal {
  readonly type: string;
  readonly name: string;
  /** The client authenticated with a delegation token that this principal owns. */
  readonly tokenAuthenticated?: boolean;
}

export const USER = "User";

/** The principal of unauthenticated clients, including all those on a PLAINTEXT listener. */
export const ANONYMOUS: Principal = { type: USER, name: "ANONYMOUS" };

export function formatPrincipal({ name, type }: Principal): string {
  return `${type}:${name}`;
}

/** Parses `Type:name`. The name may contain colons. */
export function parsePrincipal(text: string): Principal {
  const [type = "", ...name] = text.split(":");
  return { type, name: name.join(":") };
}

/** A token holder must not obtain further tokens, or it could extend its access indefinitely. */
export function mayAskForTokens({ name, tokenAuthenticated, type }: Principal): boolean {
  return tokenAuthenticated !== true && !(type === ANONYMOUS.type && name === ANONYMOUS.name);
}
