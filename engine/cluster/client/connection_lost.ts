/** The connection is gone, or never came to be. What was unanswered may or may not have happened. */
export class ConnectionLost extends Error {
  override readonly name = "ConnectionLost";
  readonly code = "CONNECTION_LOST";
}

/** It never came to be, because the host's name has no address. */
export class HostUnknown extends ConnectionLost {}

/** It never came to be, because the lookup of the host's name did not end in time. */
export class LookupTimedOut extends ConnectionLost {}

/** It never came to be: something accepted it, and the TLS handshake failed. */
export class HandshakeFailed extends ConnectionLost {}

/** It never came to be, because nothing answered in time. */
export class NoKafkaAnswer extends ConnectionLost {}

/** It never came to be, because another node than the expected one responded. */
export class WrongNode extends ConnectionLost {}

/** It was there, and has ended. */
export class ConnectionClosed extends ConnectionLost {}
