/**
 * The cluster-wide queue behind LISTEN and NOTIFY. It is stored in the key space, and every node with listening
 * sessions reads it in order (queue-rows.ts). A wake-up message tells the nodes that there is something to read. It may
 * be lost, so they also poll. While no node reads the queue, nothing is stored in it (reader-check.ts).
 *
 * Entries that all nodes have read are removed. Each reading node holds an advisory lock (`KvAdvisoryLock`) to show that it is
 * alive, and the read position of a dead node is removed. A node that finds its own position removed terminates its
 * listening sessions, because they may have missed notifications.
 */
import { prefixSpan } from '../../base/span.ts';
import { firstKeysIn } from '../../base/kv/first-keys.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvTxn, SessionTxn } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { KvAdvisoryLock } from '../../base/kv/kv-advisory-lock.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import { type Steps, run, wait } from '../../base/steps.ts';
import type { Notification } from './queue-rows.ts';
import {
  LOCK,
  POSITIONS,
  QUEUE_BYTES_MAX,
  STATE,
  append,
  appendProgram,
  decode,
  encode,
  entryKey,
  extentOf,
  offsetOf,
  positionKey,
  textOf,
} from './queue-rows.ts';
import { ReaderCheck } from './reader-check.ts';
import { threshold } from '../../base/thresholds.ts';

/** More notifications are appended by an ordinary transaction, so that the leader's step stays short. */
const PROGRAM_ENTRIES_MAX = threshold('notification-queue.PROGRAM_ENTRIES_MAX', 32, 0);
/** Polling interval, in case a wake-up message is lost. */
const POLL_MS = 2000;
const CLEANUP_MS = 5000;
/** Maximum number of entries removed in one transaction. */
const REMOVED_MAX = threshold('notification-queue.REMOVED_MAX', 1000, 1);
const TXN_BYTES = 1 << 20;
const TRIES_MAX = 20;

export interface Listener {
  onNotification(notification: Notification): void;
  /** Called when notifications may have been missed. The session must be terminated. */
  onMissed(): void;
}

/** The notifications of a transaction that is about to commit. */
export interface Sending {
  readonly notifications: readonly Notification[];
  /** True if the transaction is running a final step that has other work too (`SessionTxn.runFinalStep`). */
  readonly isInFinalStep: boolean;
  readonly signal: AbortSignal;
  /** Set once they are in the queue or among the transaction's writes. That can happen as late as during the commit. */
  isStored: boolean;
}

export class NotificationQueue {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  readonly #readers: ReaderCheck;
  readonly #listeners = new Set<Listener>();
  /**
   * The offset up to which this node has read, or undefined while no session listens here. `#storedPosition` is the offset
   * last stored in the key space.
   */
  #position: number | undefined;
  #storedPosition = 0;
  /** The advisory lock that shows this node is alive, and so protects its read position. */
  #livenessLock: KvAdvisoryLock | undefined;
  /** End of the promise chain that serializes reads of the queue. */
  #last: Promise<unknown> = Promise.resolve();
  #isReadQueued = false;
  #isPollScheduled = false;
  #isCleanupScheduled = false;
  /** The slowest node and its read position, as of the last cleanup. */
  #slowest = '';

  constructor(kv: KvClient, env: SessionEnv) {
    this.#kv = kv;
    this.#env = env;
    this.#readers = new ReaderCheck(kv, env);
    kv.onWake(() => this.#wake());
  }

  // -- sending ------------------------------------------------------------------------------------------------

  /** Sends notifications with `txn`, which must commit next. */
  *send(txn: SessionTxn, sending: Sending): Steps<void> {
    const put = async (): Promise<void> => run(this.#put(txn, sending));
    if (sending.isInFinalStep) return yield* this.#put(txn, sending);
    if (this.#position === undefined) {
      const check = txn.hasWrites
        ? this.#readers.assumeNone(txn, put)
        : this.#readers.areNone(sending.signal);
      if (yield* wait(check)) return;
    }
    if (this.#mayAppendAtLeader(txn, sending)) {
      const program = appendProgram(sending.notifications.map(encode));
      sending.isStored = (yield* wait(this.#kv.runAtLeader(program, sending.signal))) !== undefined;
      if (sending.isStored) return;
    }
    yield* wait(txn.runFinalStep(put));
  }

  /** The append can stand for a transaction that has nothing else to commit or to validate. */
  #mayAppendAtLeader(txn: SessionTxn, { notifications }: Sending): boolean {
    if (txn.hasWrites || txn.snapshotTs !== undefined || txn.lockCount > 0) return false;
    return (
      notifications.length <= PROGRAM_ENTRIES_MAX.value && this.#kv.shortcuts['notify-at-leader']
    );
  }

  /** It blocks all other senders, so it must be part of the final step (TXN-53). */
  *#put(txn: KvTxn, sending: Sending): Steps<void> {
    sending.isStored = true;
    if (yield* append(txn, sending.notifications.map(encode))) return;
    throw new SqlError(
      SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
      'too many notifications in the NOTIFY queue',
    );
  }

  /** Wakes the readers on all nodes after a transaction with notifications has committed. */
  onCommitted(): void {
    this.#kv.wakeNodes();
    this.#wake();
    this.#scheduleCleanup();
  }

  /** Returns how full the queue is, from 0 to 1. */
  usage(): Promise<number> {
    return this.#inTransaction(async (txn) => {
      const { tail, head } = extentOf(await txn.get(STATE, undefined));
      return (head - tail) / QUEUE_BYTES_MAX;
    });
  }

  // -- listening ----------------------------------------------------------------------------------------------

  /** Adds a listener. Once the promise resolves, the listener receives every notification that commits afterward. */
  enter(listener: Listener): Promise<void> {
    return this.#serialized(async () => {
      if (this.#position === undefined) await this.#registerReader();
      else await this.#read();
      this.#listeners.add(listener);
      this.#schedulePoll();
    });
  }

  leave(listener: Listener): void {
    if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
    void this.#serialized(async () => {
      if (this.#listeners.size === 0) await this.#unregisterReader();
    }).catch(() => undefined);
  }

  /** Resolves when all committed notifications have been delivered to this node's listeners. */
  catchUp(): Promise<void> {
    return this.#serialized(() => this.#read());
  }

  #serialized<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#last.then(work);
    this.#last = done.catch(() => undefined);
    return done;
  }

  #wake(): void {
    if (this.#listeners.size === 0 || this.#isReadQueued) return;
    this.#isReadQueued = true;
    void this.#serialized(() => {
      // Clear the flag before reading, because a commit from this point on needs another read.
      this.#isReadQueued = false;
      return this.#read();
    }).catch(() => undefined);
  }

  #schedulePoll(): void {
    if (this.#isPollScheduled) return;
    this.#isPollScheduled = true;
    this.#env.scheduler.after(POLL_MS, () => {
      this.#isPollScheduled = false;
      if (this.#listeners.size === 0) return;
      this.#wake();
      this.#schedulePoll();
    });
  }

  async #registerReader(): Promise<void> {
    this.#livenessLock = this.#livenessLockOf(this.#kv.nodeId);
    const { signal } = new AbortController();
    try {
      await this.#livenessLock.acquire('update', { wait: 'block', timeoutMs: 0, signal });
      this.#position = await this.#inTransaction(async (txn) => {
        const { head } = extentOf(await txn.get(STATE, undefined));
        await txn.put(positionKey(this.#kv.nodeId), textOf(String(head)), undefined);
        return head;
      });
      this.#storedPosition = this.#position;
      await this.#readers.outwaitLeases();
    } catch (error) {
      await this.#releaseLivenessLock();
      throw error;
    }
  }

  async #unregisterReader(): Promise<void> {
    this.#position = undefined;
    try {
      await this.#inTransaction(async (txn) => txn.delete(positionKey(this.#kv.nodeId), undefined));
    } finally {
      await this.#releaseLivenessLock();
    }
  }

  /**
   * Releases the liveness lock, for which the next `#registerReader` would otherwise wait forever. A read position left
   * without the lock is removed like that of a dead node.
   */
  async #releaseLivenessLock(): Promise<void> {
    const presence = this.#livenessLock;
    this.#livenessLock = undefined;
    await presence?.release();
  }

  async #read(): Promise<void> {
    const from = this.#position;
    if (from === undefined) return;
    const found: Notification[] = [];
    const to = await this.#inTransaction(async (txn) => {
      found.length = 0;
      const exists = (await txn.get(positionKey(this.#kv.nodeId), undefined)) !== undefined;
      const { head } = extentOf(await txn.get(STATE, undefined));
      if (!exists || head === from) return exists ? head : undefined;
      const cursor = txn.scan({ start: entryKey(from), end: entryKey(head) }, undefined);
      for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
        for (const { value } of rows) found.push(decode(value));
      }
      return head;
    });
    if (to === undefined) {
      this.#onMissed();
      return;
    }
    this.#position = to;
    for (const notification of found) {
      for (const listener of this.#listeners) listener.onNotification(notification);
    }
    if (found.length > 0) this.#scheduleCleanup();
  }

  #onMissed(): void {
    const missed = [...this.#listeners];
    this.#listeners.clear();
    this.#position = undefined;
    void this.#releaseLivenessLock();
    for (const listener of missed) listener.onMissed();
  }

  #livenessLockOf(node: number): KvAdvisoryLock {
    // If the node loses this lock in a network partition, it takes the lock again. Its read position then shows whether
    // the other nodes have treated it as dead.
    const options = { group: {}, processId: 0, onLost: () => void this.#reacquireLivenessLock() };
    return this.#kv.advisoryLock(`\x03${String(node).padStart(8, '0')}`, options);
  }

  async #reacquireLivenessLock(): Promise<void> {
    const before = this.#livenessLock;
    if (before === undefined) return;
    const presence = this.#livenessLockOf(this.#kv.nodeId);
    this.#livenessLock = presence;
    await before.release();
    // The last listener may have left meanwhile.
    if (this.#livenessLock !== presence) return;
    const { signal } = new AbortController();
    await presence.acquire('update', { wait: 'block', timeoutMs: 0, signal }).catch(() => {
      if (this.#livenessLock === presence) this.#onMissed();
    });
    this.#wake();
  }

  // -- cleanup ------------------------------------------------------------------------------------------------

  #scheduleCleanup(): void {
    if (this.#isCleanupScheduled) return;
    this.#isCleanupScheduled = true;
    this.#env.scheduler.after(CLEANUP_MS, () => {
      void this.#cleanUp()
        .catch(() => false)
        .then((isDone) => {
          this.#isCleanupScheduled = false;
          if (!isDone) this.#scheduleCleanup();
        });
    });
  }

  /** Removes entries that all nodes have read. Returns true if the queue is now empty. */
  async #cleanUp(): Promise<boolean> {
    const place = this.#position;
    if (place !== undefined && place !== this.#storedPosition) {
      await this.#serialized(() => this.#storePosition());
    }
    let left: Remainder;
    // A pause between batches would limit the rate of notifications that the queue can sustain.
    do left = await this.#inTransaction(removeReadEntries);
    while (left.hasMore);
    // A node whose read position has not advanced since the last cleanup may be dead.
    if (left.slowest !== '' && left.slowest === this.#slowest) await this.#dropDead(left.slowest);
    this.#slowest = left.slowest;
    return left.isEmpty;
  }

  async #storePosition(): Promise<void> {
    const place = this.#position;
    if (place === undefined) return;
    const key = positionKey(this.#kv.nodeId);
    await this.#inTransaction(async (txn) => {
      const exists = (await txn.get(key, undefined)) !== undefined;
      if (exists) await txn.put(key, textOf(String(place)), undefined);
    });
    this.#storedPosition = place;
  }

  async #dropDead(slowest: string): Promise<void> {
    const node = Number(slowest.split(' ')[0]);
    if (node === this.#kv.nodeId && this.#position !== undefined) return;
    const { signal } = new AbortController();
    const hold = this.#livenessLockOf(node);
    try {
      await hold.acquire('update', { wait: 'nowait', timeoutMs: 0, signal });
      await this.#inTransaction(async (txn) => txn.delete(positionKey(node), undefined));
    } catch (error) {
      // Failing to get the lock means that the node is alive and only slow.
      if (!(error instanceof KvError)) throw error;
    } finally {
      await hold.release();
    }
  }

  /**
   * Runs `work` in a small transaction. After a conflict or an ambiguous commit it tries again, up to `TRIES_MAX` tries
   * in total.
   */
  async #inTransaction<T>(work: (txn: KvTxn) => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      const { signal } = new AbortController();
      const txn = this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal });
      try {
        const result = await work(txn);
        await txn.commit();
        return result;
      } catch (error) {
        txn.rollback();
        const canRepeat =
          error instanceof KvError && (error.retry === 'transaction' || error.code === 'ambiguous');
        if (!canRepeat || tries >= TRIES_MAX) throw error;
      }
    }
  }
}

/** What is left in the queue after a removal. */
interface Remainder {
  readonly isEmpty: boolean;
  /** True if more entries may be removable at once. */
  readonly hasMore: boolean;
  /** The node that has read the least, and its read position. Empty if all nodes have read everything. */
  readonly slowest: string;
}

/** Removes one batch of the entries that all listening nodes have read. */
async function removeReadEntries(txn: KvTxn): Promise<Remainder> {
  const [state] = await txn.lock([STATE], undefined, LOCK);
  const { tail, head } = extentOf(state?.value);
  if (tail === head) return { isEmpty: true, hasMore: false, slowest: '' };
  let upTo = head;
  let slowest = '';
  const places = txn.scan(prefixSpan(POSITIONS), undefined);
  for (let rows = await places.next(); rows !== undefined; rows = await places.next()) {
    for (const { key, value } of rows) {
      const at = Number(Buffer.from(value).toString());
      if (at < upTo) [upTo, slowest] = [at, `${key.slice(POSITIONS.length)} ${at}`];
    }
  }
  const span = { start: entryKey(tail), end: entryKey(upTo) };
  const removed = await firstKeysIn(txn, span, REMOVED_MAX.value);
  for (const key of removed) await txn.delete(key, undefined);
  const last = removed.length < REMOVED_MAX.value ? undefined : removed.at(-1);
  const next = last === undefined ? upTo : offsetOf(last) + 1;
  await txn.put(STATE, textOf(`${next} ${head}`), undefined);
  return { isEmpty: next === head, hasMore: last !== undefined, slowest };
}
