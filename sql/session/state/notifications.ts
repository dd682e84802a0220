/**
 * LISTEN, UNLISTEN and NOTIFY for one session. All three take effect when their transaction commits. Incoming
 * notifications are queued until the session is outside a transaction block and is idle, or about to become idle. The
 * connection then sends them to the client.
 */
import { type Steps, wait } from '../../../base/steps.ts';
import type { SessionTxn, StateBeforeReplay } from '../../../base/kv/kv-txn.ts';
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';
import type { NotificationHooks } from '../../functions/session-hooks.ts';
import { cancellationOf } from '../../../base/cancellation.ts';
import { sessionWait } from '../../../base/waits.ts';
import type { Listener, Sending } from '../../notifications/notification-queue.ts';
import type { Notification } from '../../notifications/queue-rows.ts';
import type { SessionOptions } from '../session-api.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import type { SessionMemory } from './session-memory.ts';
import type { SharedState } from '../node/shared-state.ts';

/** A channel name must be shorter than this, as in PostgreSQL. */
const CHANNEL_BYTES = 64;
const PAYLOAD_BYTES = 8000;
/** Limit on the notifications queued for a session that is in a transaction block, or whose client is not reading. */
const WAITING_BYTES_MAX = 16 << 20;
/** Limit on the notifications of one transaction. More would not fit in the queue. */
const PENDING_BYTES_MAX = 64 << 20;
/** Overhead counted for each pending action, in addition to its payload. */
const ACTION_BYTES = 100;

type Action =
  | { readonly kind: 'listen' | 'unlisten'; readonly channel: string }
  | { readonly kind: 'unlisten all' }
  | { readonly kind: 'notify'; readonly notification: Notification };

interface NotifyingSession {
  readonly shared: Pick<SharedState, 'notifications' | 'catalogCache'>;
  readonly options: SessionOptions;
  readonly keptMemory: SessionMemory;
  readonly signal: AbortSignal;
  ensureBlock(): { isFresh: boolean };
}

export class Notifications implements Listener, NotificationHooks {
  readonly #ctx: NotifyingSession;
  /**
   * Prefix that identifies this database's channels in the shared queue. It is delimited by NUL, which no channel name
   * contains.
   */
  readonly #prefix: string;
  readonly #channels = new Set<string>();
  /** Pending actions of the current transaction, in order. */
  readonly #actions: Action[] = [];
  #actionBytes = 0;
  /** Channel and payload of each pending NOTIFY, so that duplicates are sent only once. */
  readonly #pendingKeys = new Set<string>();
  #sending: Sending | undefined;
  #isEntered = false;
  #waiting: Notification[] = [];
  #waitingBytes = 0;
  /**
   * The result for `pg_notification_queue_usage()`. The expression is suspended while the value is read, and takes it
   * from here when it is evaluated again.
   */
  #usage: number | undefined;

  constructor(ctx: NotifyingSession) {
    this.#ctx = ctx;
    const { database } = ctx.shared.catalogCache;
    this.#prefix = database === FIRST_DATABASE ? '' : `\0${database}\0`;
  }

  get channels(): Iterable<string> {
    return this.#channels;
  }

  // -- statements ---------------------------------------------------------------------------------------------

  listen(channel: string): void {
    this.#act({ kind: 'listen', channel });
  }

  /** Stops listening on a channel, or on all channels if `channel` is undefined. */
  unlisten(channel: string | undefined): void {
    if (this.#channels.size === 0 && this.#actions.length === 0) return;
    this.#act(channel === undefined ? { kind: 'unlisten all' } : { kind: 'unlisten', channel });
  }

  notify(channel: string, payload: string): void {
    if (channel === '') throw invalidParameterValue('channel name cannot be empty');
    if (Buffer.byteLength(channel) >= CHANNEL_BYTES)
      throw invalidParameterValue('channel name too long');
    if (Buffer.byteLength(payload) >= PAYLOAD_BYTES)
      throw invalidParameterValue('payload string too long');
    const { processId } = this.#ctx.options;
    const notification = { processId, channel: this.#prefix + channel, payload };
    const same = deduplicationKey(notification);
    if (this.#pendingKeys.has(same)) return;
    this.#act({ kind: 'notify', notification });
    this.#pendingKeys.add(same);
  }

  /** Sends the pending notifications of a nested session with this session's transaction. */
  adopt(nested: Notifications): void {
    for (const action of nested.#takeActions(0)) {
      if (action.kind !== 'notify') continue;
      const { channel, payload } = action.notification;
      this.notify(channel.slice(this.#prefix.length), payload);
    }
  }

  usage(): number {
    const known = this.#usage;
    this.#usage = undefined;
    if (known !== undefined) return known;
    throw new EvaluationWait(() => this.#findUsage());
  }

  *#findUsage(): Steps<void> {
    this.#usage = yield* wait(this.#ctx.shared.notifications.usage());
  }

  #act(action: Action): void {
    const ctx = this.#ctx;
    ctx.ensureBlock().isFresh = false;
    const bytes = this.#actionBytes + bytesOf(action);
    if (bytes > PENDING_BYTES_MAX) {
      const message = 'too many notifications in one transaction';
      throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, {
        hint: 'Send the notifications in several transactions, or use shorter payloads.',
      });
    }
    ctx.keptMemory.takeOrThrow(bytesOf(action), 'a notification');
    this.#actionBytes = bytes;
    this.#actions.push(action);
  }

  /** Removes and returns the pending actions after the first `count`. */
  #takeActions(count: number): readonly Action[] {
    this.#sending = undefined;
    const taken = this.#actions.splice(count);
    for (const action of taken) {
      this.#free(action);
      if (action.kind === 'notify') this.#pendingKeys.delete(deduplicationKey(action.notification));
    }
    return taken;
  }

  #free(action: Action): void {
    this.#actionBytes -= bytesOf(action);
    this.#ctx.keptMemory.giveBack(bytesOf(action));
  }

  // -- the transaction ----------------------------------------------------------------------------------------

  /** The number of pending actions, which serves as a mark for `undoSince`. */
  get count(): number {
    return this.#actions.length;
  }

  get hasNotify(): boolean {
    return this.#actions.length > 0 && this.#actions.some(({ kind }) => kind === 'notify');
  }

  undoSince(count: number): void {
    if (this.#actions.length <= count) return;
    this.#takeActions(count);
    if (count === 0) this.#leaveIfIdle();
  }

  /** Sets aside the pending actions for a replay of the transaction. */
  beginReplay(): StateBeforeReplay {
    const actions = this.#actions.splice(0);
    const keys = [...this.#pendingKeys];
    this.#pendingKeys.clear();
    return {
      keep: () => {
        for (const action of actions) this.#free(action);
      },
      undo: () => {
        this.#takeActions(0);
        for (const action of actions) this.#actions.push(action);
        for (const key of keys) this.#pendingKeys.add(key);
      },
    };
  }

  /** Registers the session as a listener if needed. */
  *beforeCommit(): Steps<void> {
    if (this.#isEntered || !this.#actions.some(({ kind }) => kind === 'listen')) return;
    this.#isEntered = true;
    yield* this.#waitForQueue(this.#ctx.shared.notifications.enter(this));
  }

  /** Sends the transaction's notifications with its commit. */
  *send(txn: SessionTxn, isInFinalStep: boolean): Steps<void> {
    const { shared, signal } = this.#ctx;
    const sent = this.#actions.flatMap((action) =>
      action.kind === 'notify' ? action.notification : [],
    );
    if (sent.length === 0) return;
    this.#sending = { notifications: sent, isInFinalStep, signal, isStored: false };
    yield* shared.notifications.send(txn, this.#sending);
  }

  /** Applies the committed LISTEN and UNLISTEN actions, and wakes the readers if anything was stored. */
  *afterCommit(): Steps<void> {
    const isStored = this.#sending?.isStored === true;
    const actions = this.#takeActions(0);
    for (const action of actions) {
      if (action.kind === 'listen') this.#channels.add(action.channel);
      else if (action.kind === 'unlisten') this.#channels.delete(action.channel);
      else if (action.kind === 'unlisten all') this.#channels.clear();
    }
    this.#leaveIfIdle();
    if (!isStored) return;
    const { notifications } = this.#ctx.shared;
    notifications.onCommitted();
    // A session receives its own notifications with the response to the commit, as in PostgreSQL.
    if (this.#channels.size > 0)
      yield* this.#waitForQueue(notifications.catchUp().catch(() => undefined));
  }

  #waitForQueue(work: Promise<void>): Steps<void> {
    return wait(sessionWait(cancellationOf(this.#ctx.signal), 'notification wait', work));
  }

  close(): void {
    this.#takeActions(0);
    this.#channels.clear();
    this.#leaveIfIdle();
  }

  #leaveIfIdle(): void {
    if (!this.#isEntered || this.#channels.size > 0) return;
    this.#isEntered = false;
    this.#ctx.shared.notifications.leave(this);
    this.take();
  }

  // -- incoming notifications ---------------------------------------------------------------------------------

  onNotification({ processId, channel: named, payload }: Notification): void {
    if (!named.startsWith(this.#prefix)) return;
    const channel = named.slice(this.#prefix.length);
    const isAwaited = this.#actions.some((a) => a.kind === 'listen' && a.channel === channel);
    if (!this.#channels.has(channel) && !isAwaited) return;
    this.#waiting.push({ processId, channel, payload });
    this.#waitingBytes += channel.length + payload.length + 100;
    if (this.#waitingBytes > WAITING_BYTES_MAX) this.#ctx.options.onFatal(tooMany());
    else this.#ctx.options.onNotified?.();
  }

  onMissed(): void {
    this.#ctx.options.onFatal(missed());
  }

  /** Removes and returns the notifications to send to the client now. */
  take(): readonly Notification[] {
    const taken = this.#waiting;
    if (taken.length === 0) return taken;
    this.#waiting = [];
    this.#waitingBytes = 0;
    return taken.filter(({ channel }) => this.#channels.has(channel));
  }
}

function deduplicationKey({ channel, payload }: Notification): string {
  return `${channel}\0${payload}`;
}

function bytesOf(action: Action): number {
  return ACTION_BYTES + (action.kind === 'notify' ? action.notification.payload.length : 0);
}

function tooMany(): SqlError {
  return new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    'terminating connection because too many notifications are queued for it',
    {
      severity: 'FATAL',
      hint: 'Notifications are delivered only between transactions. Avoid long transactions in a session that uses LISTEN.',
    },
  );
}

function missed(): SqlError {
  return new SqlError(
    SQLSTATE.ADMIN_SHUTDOWN,
    'terminating connection because the node lost contact with the cluster and may have missed notifications',
    {
      severity: 'FATAL',
      hint: 'Reconnect, run LISTEN again, and check the data for changes that you missed.',
    },
  );
}
