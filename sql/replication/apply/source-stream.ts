/**
 * Groups a publisher's replication stream into batches for the apply worker, and reports the worker's position.
 *
 * A batch is all complete transactions that have arrived. It is therefore one transaction when the rate is low, and
 * grows while the worker commits. A large transaction is a batch of its own, which the worker reads in segments.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { ReplicationStream } from '../../../base/publishers.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import type { WorkerStatus } from '../subscriptions/worker-api.ts';
import type { SourceChange, SourceMessage } from './source-messages.ts';
import { malformed, SourceParser, timeAt } from './source-messages.ts';
import { microsOf } from '../../exec/session-env.ts';
import type { SessionEnv, SessionTimer } from '../../exec/session-env.ts';

/** The worker reports this often, also while it is busy, so that the publisher does not end the connection. */
const REPORT_MS = 500;
/** After this much silence, a report asks for a keepalive. */
const SILENCE_MS = 10_000;
/** A position that only keepalives have advanced is stored at most this often. */
const IDLE_COMMIT_MS = 250;

const XLOG_DATA = 0x77;
const XLOG_HEADER_BYTES = 25;
const KEEPALIVE = 0x6b;
const STATUS_UPDATE = 0x72;

export interface SourceTransaction {
  readonly commitLsn: bigint;
  readonly commitMs: number;
  changes: SourceChange[];
  bytes: number;
  /** The position after the commit record. Undefined until that has arrived. */
  endLsn: bigint | undefined;
}

export type SourceBatch =
  | {
      readonly kind: 'complete';
      readonly transactions: readonly SourceTransaction[];
      /** Every transaction whose commit record lies below this position is in this batch or an earlier one. */
      readonly position: bigint;
    }
  | { readonly kind: 'large'; readonly transaction: SourceTransaction };

export class SourceStream {
  readonly #stream: ReplicationStream;
  readonly #env: Pick<SessionEnv, 'clock' | 'scheduler'>;
  readonly #subscription: Pick<Subscription, 'skipLsn' | 'stopLsn'>;
  readonly #status: WorkerStatus;
  readonly #parser = new SourceParser();
  #complete: SourceTransaction[] = [];
  #open: SourceTransaction | undefined;
  /** The transaction that `next` has returned before it was complete. */
  #large: SourceTransaction | undefined;
  #position: bigint;
  #applied: bigint;
  #appliedMs = -Infinity;
  #heardMs: number;
  #reading: Promise<readonly Buffer[]> | undefined;
  #timer: SessionTimer;

  /** `appliedLsn` is the stored position. The stream begins at `start`, which is higher if the slot is new. */
  constructor(
    stream: ReplicationStream,
    env: Pick<SessionEnv, 'clock' | 'scheduler'>,
    run: {
      readonly subscription: Pick<Subscription, 'skipLsn' | 'stopLsn'>;
      readonly status: WorkerStatus;
    },
    { appliedLsn, start }: { readonly appliedLsn: bigint; readonly start: bigint },
  ) {
    this.#stream = stream;
    this.#env = env;
    this.#subscription = run.subscription;
    this.#status = run.status;
    this.#position = start;
    this.#applied = appliedLsn;
    this.#heardMs = env.clock.monotonicMs();
    this.#timer = env.scheduler.after(0, this.#reportRegularly);
  }

  /** Waits for the next batch. The previous one must have been acknowledged. Returns undefined at `stopLsn`. */
  async next(): Promise<SourceBatch | undefined> {
    for (;;) {
      const hasMoved = this.#position > this.#applied;
      // Rounded, because a wait for the remainder of a floating-point subtraction may not advance the clock.
      const waitMs = Math.round(this.#appliedMs + IDLE_COMMIT_MS - this.#env.clock.monotonicMs());
      if (this.#complete.length > 0 || (hasMoved && (waitMs <= 0 || this.#isAtStop))) {
        return {
          kind: 'complete',
          transactions: this.#complete.splice(0),
          position: this.#position,
        };
      }
      if (this.#isAtStop) return undefined;
      if (this.#open !== undefined && this.#open.bytes >= bulkSizes.sourceSegmentBytes.value) {
        return { kind: 'large', transaction: (this.#large = this.#open) };
      }
      await this.#receive(hasMoved ? waitMs : undefined);
    }
  }

  /** Removes and returns the next changes of a large transaction. They are its last if `endLsn` is then set. */
  async nextSegment(transaction: SourceTransaction): Promise<readonly SourceChange[]> {
    while (
      transaction.endLsn === undefined &&
      transaction.bytes < bulkSizes.sourceSegmentBytes.value
    )
      await this.#receive(undefined);
    transaction.bytes = 0;
    return transaction.changes.splice(0);
  }

  /** Tells the publisher that it may discard the transactions below `position`, which must be committed (SUB-1). */
  acknowledge(position: bigint): void {
    this.#applied = position;
    this.#appliedMs = this.#env.clock.monotonicMs();
    this.#status.pendingSinceMs = (this.#complete[0] ?? this.#open)?.commitMs;
    this.#report(false);
  }

  close(): void {
    this.#timer.cancel();
  }

  get #isAtStop(): boolean {
    const { stopLsn } = this.#subscription;
    return stopLsn !== undefined && this.#position >= stopLsn;
  }

  /** Handles the messages that arrive within `waitMs`, if any do. */
  async #receive(waitMs: number | undefined): Promise<void> {
    const reading = (this.#reading ??= this.#stream.read());
    let timer: SessionTimer | undefined;
    const messages = await new Promise<readonly Buffer[] | undefined>((resolve, reject) => {
      reading.then(resolve, reject);
      if (waitMs !== undefined) timer = this.#env.scheduler.after(waitMs, () => resolve(undefined));
    }).finally(() => timer?.cancel());
    if (messages === undefined) return;
    this.#reading = undefined;
    try {
      for (const message of messages) if (!this.#isAtStop) this.#handle(message);
      this.#noteReceipt(messages.at(-1));
    } catch (error) {
      // A `Buffer` throws this when it is read beyond its end.
      throw error instanceof RangeError ? malformed('it is too short') : error;
    }
  }

  #handle(message: Buffer): void {
    if (message[0] === XLOG_DATA) {
      const parsed = this.#parser.parse(message, XLOG_HEADER_BYTES);
      if (parsed !== undefined) this.#add(parsed, message.length);
      return;
    }
    if (message[0] !== KEEPALIVE) throw malformed('it is neither data nor a keepalive');
    const lsn = (this.#status.latestEndLsn = message.readBigUInt64BE(1));
    this.#status.latestEndMs = timeAt(message, 9);
    if (this.#open === undefined) this.#advance(lsn);
    if (message.readUInt8(17) !== 0) this.#report(false);
  }

  #add(message: SourceMessage, bytes: number): void {
    const open = this.#open;
    if (message.kind === 'begin') {
      const { commitLsn, commitMs } = message;
      // Transactions arrive in the order of their commit records.
      if (commitLsn >= (this.#subscription.stopLsn ?? Infinity)) this.#advance(commitLsn);
      else {
        this.#open = { commitLsn, commitMs, changes: [], bytes: 0, endLsn: undefined };
        this.#status.pendingSinceMs ??= commitMs;
      }
    } else if (open === undefined) throw malformed('a message is outside a transaction');
    else if (message.kind === 'commit') {
      open.endLsn = message.endLsn;
      if (open !== this.#large) this.#complete.push(open);
      this.#open = this.#large = undefined;
      if (message.endLsn > this.#position) this.#position = message.endLsn;
    } else if (open.commitLsn !== this.#subscription.skipLsn) {
      open.changes.push(message);
      open.bytes += bytes;
    }
  }

  #advance(lsn: bigint): void {
    const { stopLsn = lsn } = this.#subscription;
    const position = lsn < stopLsn ? lsn : stopLsn;
    if (position > this.#position) this.#position = position;
  }

  #noteReceipt(last: Buffer | undefined): void {
    if (last === undefined) return;
    const status = this.#status;
    const lsns = [last.readBigUInt64BE(1), this.#position, status.receivedLsn ?? 0n];
    status.receivedLsn = lsns.reduce((highest, lsn) => (lsn > highest ? lsn : highest));
    status.lastSendMs = timeAt(last, last[0] === XLOG_DATA ? 17 : 9);
    status.lastReceiptMs = this.#env.clock.wallMs();
    this.#heardMs = this.#env.clock.monotonicMs();
  }

  readonly #reportRegularly = (): void => {
    // Only a keepalive can tell that an idle publisher has passed `stopLsn`.
    const silenceMs = this.#subscription.stopLsn === undefined ? SILENCE_MS : 0;
    this.#report(this.#env.clock.monotonicMs() - this.#heardMs >= silenceMs);
    this.#timer = this.#env.scheduler.after(REPORT_MS, this.#reportRegularly);
  };

  /** Sends a standby status update: the received, flushed and applied positions, and the time. */
  #report(wantsReply: boolean): void {
    const message = Buffer.alloc(34);
    message[0] = STATUS_UPDATE;
    message.writeBigUInt64BE(this.#position, 1);
    message.writeBigUInt64BE(this.#applied, 9);
    message.writeBigUInt64BE(this.#applied, 17);
    message.writeBigInt64BE(microsOf(this.#env.clock.wallMs()), 25);
    message[33] = wantsReply ? 1 : 0;
    this.#stream.send(message);
  }
}
