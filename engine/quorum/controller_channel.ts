import type { Call, Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import type { Clock } from "../io/clock.ts";
import { ErrorCode } from "../model/error_code.ts";
import { KafkaError } from "../model/errors.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../wire/schema.ts";
import type { QuorumLeader, ServerAddress } from "./quorum_leader.ts";

export interface ChannelOptions {
  readonly clock: Clock;
  readonly leader: QuorumLeader;
  /** Rejects with ConnectionLost. */
  readonly connect: (address: ServerAddress) => Promise<Client>;
  /** A question is given up after this time, whoever should have answered it. */
  readonly answerMsMax: number;
}

interface Line {
  readonly address: ServerAddress;
  readonly client: Promise<Client>;
  /** Who waits for the connection, or for an answer on it, gets ConnectionLost. */
  end(): void;
}

/** Before a controller is asked again that is not there, or not the active one any more. */
const ASK_AGAIN_MS = 50;

/**
 * ControllerChannel: questions to the active controller, over one connection, in their order. When another
 * controller takes over, what is unanswered is asked there.
 *
 * Owner: whoever has a kind of question: a controller answers a connection's requests one by one, and a
 * heartbeat must not wait for the making of a thousand topics. Errors: KafkaError REQUEST_TIMED_OUT when no
 * controller answers in time; what was asked may or may not have happened then.
 */
export class ControllerChannel {
  readonly #options: ChannelOptions;
  #line: Line | null = null;
  #isStopped = false;

  constructor(options: ChannelOptions) {
    this.#options = options;
    // One that is frozen or cut off closes nothing.
    options.leader.onConfirmed((address) => {
      if (this.#line !== null && !isSame(this.#line.address, address)) this.#hangUp();
    });
  }

  async call<Q extends Fields, S extends Fields>(
    call: Call<Q, S>,
    value: InputOfFields<Q>,
  ): Promise<ValueOfFields<S>> {
    const { answerMsMax, clock } = this.#options;
    const late = Promise.withResolvers<never>();
    late.promise.catch(ignore);
    let isLate = false;
    let last: string | null = null;
    const cancel = clock.after(answerMsMax, () => {
      isLate = true;
      const why = last ?? this.#options.leader.whyUnknown;
      late.reject(new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `no controller answers: ${why}`));
    });
    const ask = async (): Promise<ValueOfFields<S>> => {
      for (;;) {
        try {
          const client = await this.#client();
          const answer = await client.call(call, value);
          if (codeOf(answer) !== ErrorCode.NOT_CONTROLLER) return answer;
          last = `${client.host}:${client.port} is not the active one`;
        } catch (error) {
          if (!(error instanceof ConnectionLost)) throw error;
          last = error.message;
        }
        if (isLate || this.#isStopped) return late.promise;
        await new Promise<void>((resolve) => clock.after(ASK_AGAIN_MS, resolve));
      }
    };
    try {
      return await Promise.race([ask(), late.promise]);
    } finally {
      cancel();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#hangUp();
  }

  #hangUp(): void {
    this.#line?.end();
    this.#line = null;
  }

  #dial(address: ServerAddress): Line {
    const connecting = this.#options.connect(address);
    const { promise: client, reject, resolve } = Promise.withResolvers<Client>();
    connecting.then(resolve, reject);
    const end = (): void => {
      reject(new ConnectionLost(`${address.host}:${address.port} is not asked any more`));
      connecting.then((connected) => connected.close(), ignore);
    };
    return { address, client, end };
  }

  async #client(): Promise<Client> {
    const address = await this.#options.leader.found();
    if (this.#isStopped) throw new ConnectionLost("this broker stops");
    const known = this.#line;
    if (known !== null && isSame(known.address, address)) {
      const client = await known.client.catch(ignore);
      if (client?.isLost === false) return client;
      // Another may have connected meanwhile, or hung up.
      if (this.#line !== known) return this.#client();
    }
    this.#hangUp();
    this.#line = this.#dial(address);
    return this.#line.client;
  }
}

function isSame(one: ServerAddress, other: ServerAddress): boolean {
  return one.host === other.host && one.port === other.port;
}

function codeOf(answer: object): unknown {
  return "errorCode" in answer ? answer.errorCode : ErrorCode.NONE;
}

function ignore(): void {}
