/**
 * Tracks what a stream has sent and what its consumer has acknowledged, and derives the progress to store in the slot.
 * An acknowledgement is capped at what was sent, so the slot never passes a commit that the consumer has not received.
 */
import { maxTimestamp, TICKS_PER_MS, type Timestamp } from '../../../base/timestamp.ts';
import { confirmedBy, lsnOf } from '../../catalog/replication/lsn.ts';
import type { OutputMessage, StatusUpdate } from '../../session/replication-channel.ts';
import type { SlotProgress } from '../../catalog/replication/slot-rows.ts';

const STAGES = ['write', 'flush', 'replay'] as const;

type Stage = (typeof STAGES)[number];

/** A row of `pg_stat_replication`. Positions are decimal strings, because the report travels between nodes. */
export interface SenderReport {
  readonly state: 'catchup' | 'streaming';
  readonly sent: string;
  /** A stage is missing until the consumer has reported it. */
  readonly stages: Partial<Record<Stage, { readonly lsn: string; readonly lagMs: number }>>;
  readonly replyMs: number | undefined;
}

export class ConsumerProgress {
  /** The stream has sent every commit at or below this timestamp. */
  resolved: Timestamp;
  readonly #slot: SlotProgress;
  readonly #start: bigint;
  #last: OutputMessage | undefined;
  #txns = 0;
  #bytes = 0;
  readonly #acknowledged: Record<Stage, bigint> = { write: 0n, flush: 0n, replay: 0n };
  /** For each stage, a timestamp up to which the consumer has acknowledged all messages. */
  readonly #completeTs: Record<Stage, Timestamp>;

  constructor(slot: SlotProgress, requested: bigint) {
    this.#slot = slot;
    this.#start = highest(requested, slot.confirmed);
    const after = maxTimestamp(slot.after, confirmedBy(this.#start));
    this.resolved = after;
    this.#completeTs = { write: after, flush: after, replay: after };
  }

  /** The position for a keepalive. No unsent commit lies below it. */
  get position(): bigint {
    return highest(this.#start, lsnOf(this.resolved));
  }

  /** The position of the last message, or 0. */
  get lastMessage(): bigint {
    return this.#last === undefined ? 0n : lsnOf(this.#last.ts, this.#last.offset);
  }

  get confirmed(): bigint {
    return highest(this.#slot.confirmed, this.#acknowledged.flush);
  }

  /** Whether the consumer has acknowledged every message. */
  get isIdle(): boolean {
    return this.#acknowledged.flush >= this.lastMessage;
  }

  get #sent(): bigint {
    return highest(this.position, this.lastMessage);
  }

  noteSent(message: OutputMessage): void {
    if (message.ts !== this.#last?.ts) this.#txns++;
    this.#bytes += message.end - message.start;
    this.#last = message;
  }

  noteResolved(resolved: Timestamp): void {
    this.resolved = maxTimestamp(this.resolved, resolved);
    this.#updateComplete();
  }

  acknowledge(update: StatusUpdate): void {
    const sent = this.#sent;
    for (const stage of STAGES) {
      const capped = update[stage] < sent ? update[stage] : sent;
      this.#acknowledged[stage] = highest(this.#acknowledged[stage], capped);
    }
    this.#updateComplete();
  }

  /** With `skipsIdleTime`, the slot also passes the time without messages that the consumer has not acknowledged. */
  toStore(skipsIdleTime: boolean): SlotProgress {
    const { confirmed } = this;
    return {
      confirmed,
      after: skipsIdleTime ? this.#completeTs.flush : confirmedBy(confirmed),
      sentTxns: this.#slot.sentTxns + this.#txns,
      sentBytes: this.#slot.sentBytes + this.#bytes,
    };
  }

  report(now: Timestamp): Pick<SenderReport, 'sent' | 'stages'> {
    const stages: SenderReport['stages'] = {};
    for (const stage of STAGES) {
      const lsn = this.#acknowledged[stage];
      const lagMs = Math.max(0, now - this.#completeTs[stage]) / TICKS_PER_MS;
      if (lsn > 0n) stages[stage] = { lsn: String(lsn), lagMs };
    }
    return { sent: String(this.#sent), stages };
  }

  #updateComplete(): void {
    for (const stage of STAGES) {
      const ts = confirmedBy(this.#acknowledged[stage]);
      const hasAll = this.#last === undefined || ts >= this.#last.ts;
      this.#completeTs[stage] = maxTimestamp(this.#completeTs[stage], hasAll ? this.resolved : ts);
    }
  }
}

function highest(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}
