/** Who a connection speaks for. Kafka writes it as `User:alice`; `User` is the only type that logins give. */
export interface Principal {
  readonly type: string;
  readonly name: string;
  /** The login was with a delegation token of this principal. */
  readonly tokenAuthenticated?: boolean;
}

export const USER = "User";

/** Whoever did not say who he is: on a PLAINTEXT listener everybody. */
export const ANONYMOUS: Principal = { type: USER, name: "ANONYMOUS" };

export function formatPrincipal({ name, type }: Principal): string {
  return `${type}:${name}`;
}

/** Of `Type:name`. The name may hold colons, too. */
export function parsePrincipal(text: string): Principal {
  const [type = "", ...name] = text.split(":");
  return { type, name: name.join(":") };
}

/** A token must not give further tokens: whoever has one could then stay for ever. */
export function mayAskForTokens({ name, tokenAuthenticated, type }: Principal): boolean {
  return tokenAuthenticated !== true && !(type === ANONYMOUS.type && name === ANONYMOUS.name);
}
