/**
 * The timestamps behind `now()` and related functions, fixed when a client message arrives. `now()` is constant within
 * a transaction. So is the literal `'now'`, whether it is parsed within the transaction or before it begins (as a bound
 * parameter or a literal of a cached plan).
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { SessionEnv } from '../../exec/session-env.ts';

/** A reading of the time of day, in Unix milliseconds, and the cluster's clock at that reading. */
export interface Moment {
  readonly ms: number;
  readonly ts: Timestamp;
  /** Add this to the Unix time of a timestamp to compare it with `ms`. */
  readonly dateOffsetMs: number;
}

type ClusterClock = Pick<KvClient, 'now' | 'timeOfDay'>;

export class MessageTime {
  /** The arrival of the message being processed. A replay sets the one that each statement had when it first ran. */
  statement: Moment;
  /** How many texts such as 'now' the session has parsed. */
  literalCount = 0;
  /** True from `receivedAlone` until `endMessage`. */
  isAlone = false;
  readonly #clock: SessionEnv['clock'];
  readonly #kv: ClusterClock;
  #transaction: Moment | undefined;

  constructor({ clock }: SessionEnv, kv: ClusterClock) {
    this.#clock = clock;
    this.#kv = kv;
    this.statement = this.read();
  }

  read(): Moment {
    const dateOffsetMs = this.#clock.dateOffsetMs?.() ?? 0;
    return { ms: this.#kv.timeOfDay(this.#clock.wallMs()), ts: this.#kv.now(), dateOffsetMs };
  }

  /** Records the arrival time of a client message. */
  received(): void {
    this.statement = this.read();
    this.#transaction ??= this.statement;
  }

  /** Like `received`, for a message that no Sync follows, such as a simple query. */
  receivedAlone(): void {
    this.#transaction = this.statement = this.read();
    this.isAlone = true;
  }

  /** Ends a message that no Sync follows. */
  endMessage(): void {
    this.#transaction = undefined;
    this.isAlone = false;
  }

  /** Called at a Sync and at the end of a transaction, so that the next transaction gets a time of its own. */
  answered(): void {
    this.#transaction = undefined;
  }

  /** Gives a rerun the present time, as if its message had only now arrived. */
  renew(): Moment {
    return (this.#transaction = this.statement = this.read());
  }

  get statementMs(): number {
    return this.statement.ms;
  }

  /** Like `transaction`, but does not read the clocks. */
  get fixedTransaction(): Moment | undefined {
    return this.#transaction;
  }

  /** The arrival of the first message since `answered`. A transaction that begins now uses it for `now()`. */
  get transaction(): Moment {
    return (this.#transaction ??= this.read());
  }
}
