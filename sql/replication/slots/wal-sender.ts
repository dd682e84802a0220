/**
 * The streaming phase of START_REPLICATION. It pulls batches from the decoder and writes them to the connection. While
 * the socket is full it pulls nothing, so a stalled consumer costs one batch of memory.
 *
 * The consumer's replies arrive by callback. A timer stores its progress and enforces `wal_sender_timeout`.
 */
import { untilAborted } from '../../../base/cancellation.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { OutputBatch } from '../decoding/stream-api.ts';
import type { ConsumerProgress, SenderReport } from './consumer-progress.ts';
import type { ReplicationChannel, StatusUpdate } from '../../session/replication-channel.ts';
import type { SlotProgress } from '../../catalog/replication/slot-rows.ts';
import type { SessionEnv, SessionTimer } from '../../exec/session-env.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';

const STORE_INTERVAL_MS = 1000;
const TICK_MS_MIN = 10;
/**
 * After this long without a message, the slot advances even if the consumer acknowledges no keepalives. Before that, a
 * consumer that reconnects with other plugin options gets all changes since its confirmed position.
 */
const IDLE_MS = 60_000;

export interface SenderPorts {
  readonly kv: Pick<KvClient, 'checkAdvisoryLocks' | 'now'>;
  readonly clock: { wallMs(): number };
  readonly scheduler: SessionEnv['scheduler'];
  readonly channel: ReplicationChannel;
  readonly progress: ConsumerProgress;
  readonly store: (progress: SlotProgress) => Promise<void>;
  /** Throws if the consumer's role may no longer replicate. */
  readonly checkAccess: () => MaybePromise<void>;
  /** The setting `wal_sender_timeout`. 0 means no limit. */
  readonly timeoutMs: number;
  /** The time of the command. The stream is catching up until it has passed it. */
  readonly startedTs: Timestamp;
}

export class WalSender {
  readonly #ports: SenderPorts;
  readonly #stopping = new AbortController();
  /** The reason for a stop, unless the consumer has ended the stream with CopyDone. */
  #failure: { readonly error: unknown } | undefined;
  #timer: SessionTimer | undefined;
  #storing: Promise<void> | undefined;
  #stored: bigint;
  #replyMs: number | undefined;
  #isReplyRequested = false;
  // These durations count timer ticks, so a pause of this process is not mistaken for a silent consumer.
  #silentMs = 0;
  #idleMs = 0;
  #sinceStoreMs = 0;

  constructor(ports: SenderPorts) {
    this.#ports = ports;
    this.#stored = ports.progress.confirmed;
  }

  /** Aborted when the stream has to end. The decoder must listen to it. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Streams until the consumer sends CopyDone. However the stream ends, the last acknowledgement is stored first. */
  async run(decoder: { next(): Promise<OutputBatch> }): Promise<void> {
    const { channel, progress } = this.#ports;
    channel.open({ onReply: (update) => this.#onReply(update), onEnd: (e) => this.stop(e) });
    this.#scheduleTick();
    try {
      this.#keepalive(false);
      for (;;) await this.#send(await decoder.next());
    } catch (error) {
      this.stop(error);
    }
    this.#timer?.cancel();
    channel.close();
    await this.#storing;
    const storing = this.#hasProgress ? this.#ports.store(progress.toStore(false)) : undefined;
    if (this.#failure === undefined) return storing;
    await Promise.allSettled([storing]);
    throw this.#failure.error;
  }

  /** Ends the stream, with an error if one is given. Only the first call counts. */
  stop(error?: unknown): void {
    if (this.signal.aborted) return;
    if (error !== undefined) this.#failure = { error };
    this.#stopping.abort(error);
  }

  report(): SenderReport {
    const { kv, progress, startedTs } = this.#ports;
    const state = progress.resolved < startedTs ? 'catchup' : 'streaming';
    return { ...progress.report(kv.now()), state, replyMs: this.#replyMs };
  }

  async #send({ bytes, messages, resolved }: OutputBatch): Promise<void> {
    const { kv, channel, clock, progress } = this.#ports;
    const checking = this.#ports.checkAccess();
    if (checking !== undefined) await checking;
    kv.checkAdvisoryLocks();
    this.signal.throwIfAborted();
    channel.setTime(clock.wallMs());
    for (const message of messages) {
      channel.data(message, bytes);
      progress.noteSent(message);
      if (channel.drained !== undefined) await untilAborted(channel.drained, this.signal);
    }
    if (messages.length > 0) this.#idleMs = 0;
    progress.noteResolved(resolved);
    // A PostgreSQL subscriber shows its progress in `latest_end_lsn`, which only keepalives advance.
    if (progress.position >= progress.lastMessage) this.#keepalive(false);
    channel.flush();
    if (channel.drained !== undefined) await untilAborted(channel.drained, this.signal);
  }

  #keepalive(wantsReply: boolean): void {
    const { channel, clock, progress } = this.#ports;
    // A consumer that asks for replies without reading them must not fill the node's memory.
    if (channel.drained !== undefined && !wantsReply) return;
    channel.setTime(clock.wallMs());
    channel.keepalive(progress.position, wantsReply);
    channel.flush();
  }

  #onReply(update: StatusUpdate | undefined): void {
    this.#silentMs = 0;
    this.#isReplyRequested = false;
    if (update === undefined) return;
    this.#replyMs = this.#ports.clock.wallMs();
    this.#ports.progress.acknowledge(update);
    if (update.wantsReply) this.#keepalive(false);
  }

  #scheduleTick(): void {
    const { scheduler, timeoutMs } = this.#ports;
    const quarterMs = Math.max(TICK_MS_MIN, Math.ceil(timeoutMs / 4));
    const tickMs = timeoutMs === 0 ? STORE_INTERVAL_MS : Math.min(STORE_INTERVAL_MS, quarterMs);
    this.#timer = scheduler.after(tickMs, () => {
      this.#scheduleTick();
      this.#silentMs += tickMs;
      this.#idleMs += tickMs;
      this.#sinceStoreMs += tickMs;
      if (timeoutMs > 0) this.#checkSilence(timeoutMs);
      if (this.#sinceStoreMs >= STORE_INTERVAL_MS) this.#storeIfDue();
    });
  }

  #checkSilence(timeoutMs: number): void {
    if (this.#silentMs > timeoutMs) {
      const message = 'terminating walsender process due to replication timeout';
      const hint = 'The consumer must send a status update at least once per wal_sender_timeout.';
      this.stop(new SqlError(SQLSTATE.CONNECTION_FAILURE, message, { severity: 'FATAL', hint }));
    } else if (this.#silentMs >= timeoutMs / 2 && !this.#isReplyRequested) {
      this.#isReplyRequested = true;
      this.#keepalive(true);
    }
  }

  /**
   * A consumer does not renew its slot by reconnecting, if it leaves messages unacknowledged or its stream fails before
   * it has caught up.
   */
  get #hasProgress(): boolean {
    const { progress, startedTs } = this.#ports;
    return progress.confirmed > this.#stored || (progress.isIdle && progress.resolved >= startedTs);
  }

  #storeIfDue(): void {
    const { progress, store } = this.#ports;
    if (this.#storing !== undefined || !this.#hasProgress) return;
    const stored = progress.toStore(this.#idleMs >= IDLE_MS);
    this.#sinceStoreMs = 0;
    this.#storing = store(stored)
      .then(() => void (this.#stored = stored.confirmed))
      .catch((error: unknown) => {
        // The next tick tries again if the slot's range is unavailable.
        if (!(error instanceof KvError)) this.stop(error);
      })
      .finally(() => (this.#storing = undefined));
  }
}
