import type { Listed, Nothing } from "./list_api.ts";

/** The calls for sessions and ACLs. */
export interface AccessApi {
  session(request: Nothing): Session;
  /** With an empty mechanism, the server tries each one that the listener offers. */
  login(request: { user: string; password: string; mechanism: string }): { token: string };
  logout(request: Nothing): Nothing;
  /** An empty type selects all. Each word of the filter must occur in the ACL. */
  acls(request: { filter: string; type: string; skip: number }): Listed<AclRow> & { hasAuthorizer: boolean };
  /** Refuses a new ACL that can never match. `warning` has a line for each consequence that needs consent. */
  planAcls(request: AclChange): { effect: string; warning: string | null };
  /** `acceptsLockout` is the consent to all of the plan's warning. */
  changeAcls(request: AclChange & { acceptsLockout: boolean }): Nothing;
}

export interface Session {
  /** How users authenticate. "none" means that the broker requires a method that the web UI cannot relay. */
  readonly entry: "token" | "password" | "none";
  /** Viewing needs no token or password. */
  readonly isOpen: boolean;
  readonly mechanisms: readonly string[];
  readonly user: string | null;
  readonly mayChange: boolean;
  /** Null if the user must log in first. */
  readonly node: {
    readonly id: number;
    readonly version: string;
    readonly brokers: readonly number[];
    readonly seesCluster: boolean;
    readonly hasRegistry: boolean;
  } | null;
}

/** The enums are Kafka's, in lower case. "subject" is an additional type. */
export interface AclRow {
  readonly type: string;
  readonly name: string;
  readonly pattern: string;
  readonly principal: string;
  readonly host: string;
  readonly operation: string;
  readonly permission: string;
}

export interface AclChange extends Omit<AclRow, "operation"> {
  readonly action: "add" | "remove";
  readonly operations: readonly string[];
}
