/**
 * Notifications on their way to the sessions of all nodes: a queue in the key space, which every node with listening
 * sessions reads in order.
 *
 *   0x04 s                  where the queue begins and ends, as offsets in bytes
 *   0x04 e <offset>         a notification
 *   0x04 p <node>           up to where a node has read
 *
 * Whoever commits notifications has locked `s`, and moves the end in the same transaction. So offsets rise with commits,
 * whatever their timestamps, and who has read to the end has missed nothing that was committed before. A hint tells the
 * nodes when there is something to read; it may be lost, so they look now and then.
 *
 * What all have read is removed. A node answers for its place by a name that it holds (`KvHold`); the place of one that has
 * died goes, and a node that finds its own place gone ends its listening sessions: they may have missed something.
 */
import type { Key } from '../../src/base/span.ts';
import { prefixSpan } from '../../src/base/span.ts';
import type { KvClient, KvTxn, LockOptions } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import type { KvHold } from '../../src/kv/kv-hold.ts';
import { NOTIFICATIONS_SPAN } from '../../src/kv/keyspace.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Notification } from './session-api.ts';
import type { SessionEnv } from './session-env.ts';

const { start: PREFIX } = NOTIFICATIONS_SPAN;
const STATE = `${PREFIX}s` as Key;
const ENTRIES = `${PREFIX}e` as Key;
const PLACES = `${PREFIX}p` as Key;

const QUEUE_BYTES_MAX = 64 << 20;
/** What an entry costs beside its text. */
const ENTRY_BYTES = 64;
/** A hint may be lost. */
const LOOK_MS = 2000;
const TIDY_MS = 5000;
/** Entries that are removed in one transaction. */
const REMOVED_MAX = 1000;
const TXN_BYTES = 1 << 20;
const TRIES_MAX = 20;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 0 };

export interface Listener {
  onNotification(notification: Notification): void;
  /** Some may have been missed: the session has to end. */
  onMissed(): void;
}

/** Offsets: the first entry that is there, and where the next will be. */
interface Extent {
  readonly tail: number;
  readonly head: number;
}

export class NotificationQueue {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  readonly #listeners = new Set<Listener>();
  /** Up to where this node has read, and what it has said of that; undefined while nobody listens here. */
  #place: number | undefined;
  #saidPlace = 0;
  /** Answers for the place. */
  #presence: KvHold | undefined;
  /** Reads come one after the other. */
  #last: Promise<unknown> = Promise.resolve();
  #isLooking = false;
  #isLookDue = false;
  #isTidying = false;
  /** The slowest node, when it was last looked at. */
  #slowest = '';

  constructor(kv: KvClient, env: SessionEnv) {
    this.#kv = kv;
    this.#env = env;
    kv.onWake(() => this.#wake());
  }

  // -- sending ------------------------------------------------------------------------------------------------

  /** Within the transaction, right before it commits: others wait until it has. */
  async put(txn: KvTxn, notifications: readonly Notification[]): Promise<void> {
    const [state] = await txn.lock([STATE], undefined, LOCK);
    const { tail, head } = extentOf(state?.value);
    let next = head;
    for (const notification of notifications) {
      const bytes = encode(notification);
      await txn.put(entryKey(next), bytes, undefined);
      next += bytes.length + ENTRY_BYTES;
    }
    if (next - tail > QUEUE_BYTES_MAX) {
      throw new SqlError(
        SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
        'too many notifications in the NOTIFY queue',
      );
    }
    await txn.put(STATE, textOf(`${tail} ${next}`), undefined);
  }

  /** It has committed. */
  onCommitted(): void {
    this.#kv.wakeNodes();
    this.#wake();
    this.#tidyLater();
  }

  /** How full the queue is, from 0 to 1. */
  usage(): Promise<number> {
    return this.#change(async (txn) => {
      const { tail, head } = extentOf(await txn.get(STATE, undefined));
      return (head - tail) / QUEUE_BYTES_MAX;
    });
  }

  // -- listening ----------------------------------------------------------------------------------------------

  /** Resolves when the listener will be told of all that commits from now on. */
  enter(listener: Listener): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#place === undefined) await this.#takePlace();
      else await this.#read();
      this.#listeners.add(listener);
      this.#lookLater();
    });
  }

  leave(listener: Listener): void {
    if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
    void this.#inTurn(async () => {
      if (this.#listeners.size === 0) await this.#leavePlace();
    }).catch(() => undefined);
  }

  /** Resolves when the listeners have been told of all that has committed. */
  catchUp(): Promise<void> {
    return this.#inTurn(() => this.#read());
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#last.then(work);
    this.#last = done.catch(() => undefined);
    return done;
  }

  #wake(): void {
    if (this.#listeners.size === 0 || this.#isLooking) return;
    this.#isLooking = true;
    void this.#inTurn(() => {
      // NB: what is committed from here on needs another look.
      this.#isLooking = false;
      return this.#read();
    }).catch(() => undefined);
  }

  #lookLater(): void {
    if (this.#isLookDue) return;
    this.#isLookDue = true;
    this.#env.scheduler.after(LOOK_MS, () => {
      this.#isLookDue = false;
      if (this.#listeners.size === 0) return;
      this.#wake();
      this.#lookLater();
    });
  }

  async #takePlace(): Promise<void> {
    this.#presence = this.#hold(this.#kv.nodeId);
    const { signal } = new AbortController();
    try {
      await this.#presence.acquire('update', { wait: 'block', timeoutMs: 0, signal });
      this.#place = await this.#change(async (txn) => {
        const { head } = extentOf(await txn.get(STATE, undefined));
        await txn.put(placeKey(this.#kv.nodeId), textOf(String(head)), undefined);
        return head;
      });
      this.#saidPlace = this.#place;
    } catch (error) {
      await this.#endPresence();
      throw error;
    }
  }

  async #leavePlace(): Promise<void> {
    this.#place = undefined;
    try {
      await this.#change(async (txn) => txn.delete(placeKey(this.#kv.nodeId), undefined));
    } finally {
      await this.#endPresence();
    }
  }

  /** Else the next place would wait for it for ever. A place that is left without it goes as that of a dead node. */
  async #endPresence(): Promise<void> {
    const presence = this.#presence;
    this.#presence = undefined;
    await presence?.release();
  }

  async #read(): Promise<void> {
    const from = this.#place;
    if (from === undefined) return;
    const found: Notification[] = [];
    const to = await this.#change(async (txn) => {
      found.length = 0;
      const isThere = (await txn.get(placeKey(this.#kv.nodeId), undefined)) !== undefined;
      const { head } = extentOf(await txn.get(STATE, undefined));
      if (!isThere || head === from) return isThere ? head : undefined;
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
    this.#place = to;
    for (const notification of found) {
      for (const listener of this.#listeners) listener.onNotification(notification);
    }
    if (found.length > 0) this.#tidyLater();
  }

  #onMissed(): void {
    const missed = [...this.#listeners];
    this.#listeners.clear();
    this.#place = undefined;
    void this.#endPresence();
    for (const listener of missed) listener.onMissed();
  }

  #hold(node: number): KvHold {
    // NB: a node that was cut off finds out by its place whether others have gone on without it.
    const options = { group: {}, processId: 0, onLost: () => void this.#comeBack() };
    return this.#kv.hold(`\x03${String(node).padStart(8, '0')}`, options);
  }

  async #comeBack(): Promise<void> {
    const before = this.#presence;
    if (before === undefined) return;
    const presence = this.#hold(this.#kv.nodeId);
    this.#presence = presence;
    await before.release();
    // The last listener may have left meanwhile.
    if (this.#presence !== presence) return;
    const { signal } = new AbortController();
    await presence.acquire('update', { wait: 'block', timeoutMs: 0, signal }).catch(() => {
      if (this.#presence === presence) this.#onMissed();
    });
    this.#wake();
  }

  // -- tidying ------------------------------------------------------------------------------------------------

  #tidyLater(): void {
    if (this.#isTidying) return;
    this.#isTidying = true;
    this.#env.scheduler.after(TIDY_MS, () => {
      void this.#tidy()
        .catch(() => false)
        .then((isDone) => {
          this.#isTidying = false;
          if (!isDone) this.#tidyLater();
        });
    });
  }

  /** True: nothing is left that all have read. */
  async #tidy(): Promise<boolean> {
    const place = this.#place;
    if (place !== undefined && place !== this.#saidPlace) {
      await this.#inTurn(() => this.#sayPlace());
    }
    const left = await this.#change(async (txn) => {
      const [state] = await txn.lock([STATE], undefined, LOCK);
      const { tail, head } = extentOf(state?.value);
      if (tail === head) return { isEmpty: true, slowest: '' };
      let upTo = head;
      let slowest = '';
      const places = txn.scan(prefixSpan(PLACES), undefined);
      for (let rows = await places.next(); rows !== undefined; rows = await places.next()) {
        for (const { key, value } of rows) {
          const at = Number(Buffer.from(value).toString());
          if (at < upTo) [upTo, slowest] = [at, `${key.slice(PLACES.length)} ${at}`];
        }
      }
      const span = { start: entryKey(tail), end: entryKey(upTo) };
      const removed = (await txn.scan(span, undefined, { limit: REMOVED_MAX }).next()) ?? [];
      for (const { key } of removed) await txn.delete(key, undefined);
      const last = removed.length < REMOVED_MAX ? undefined : removed.at(-1);
      const next = last === undefined ? upTo : offsetOf(last.key) + 1;
      await txn.put(STATE, textOf(`${next} ${head}`), undefined);
      return { isEmpty: next === head, slowest: last === undefined ? slowest : '' };
    });
    // One that has not moved since the last time may be dead.
    if (left.slowest !== '' && left.slowest === this.#slowest) await this.#dropDead(left.slowest);
    this.#slowest = left.slowest;
    return left.isEmpty;
  }

  async #sayPlace(): Promise<void> {
    const place = this.#place;
    if (place === undefined) return;
    const key = placeKey(this.#kv.nodeId);
    await this.#change(async (txn) => {
      const isThere = (await txn.get(key, undefined)) !== undefined;
      if (isThere) await txn.put(key, textOf(String(place)), undefined);
    });
    this.#saidPlace = place;
  }

  async #dropDead(slowest: string): Promise<void> {
    const node = Number(slowest.split(' ')[0]);
    if (node === this.#kv.nodeId && this.#place !== undefined) return;
    const { signal } = new AbortController();
    const hold = this.#hold(node);
    try {
      await hold.acquire('update', { wait: 'nowait', timeoutMs: 0, signal });
      await this.#change(async (txn) => txn.delete(placeKey(node), undefined));
    } catch (error) {
      // It is there, and slow.
      if (!(error instanceof KvError)) throw error;
    } finally {
      await hold.release();
    }
  }

  /** A small transaction, until it succeeds. */
  async #change<T>(work: (txn: KvTxn) => Promise<T>): Promise<T> {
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

function extentOf(value: Uint8Array | undefined): Extent {
  if (value === undefined) return { tail: 0, head: 0 };
  const [tail = 0, head = 0] = Buffer.from(value).toString().split(' ').map(Number);
  return { tail, head };
}

/** Offsets are written with sixteen digits, so that keys are in their order. */
function entryKey(offset: number): Key {
  return (ENTRIES + String(offset).padStart(16, '0')) as Key;
}

function offsetOf(key: Key): number {
  return Number(key.slice(ENTRIES.length));
}

function placeKey(node: number): Key {
  return (PLACES + String(node)) as Key;
}

function textOf(text: string): Uint8Array {
  return Buffer.from(text);
}

function encode({ processId, channel, payload }: Notification): Uint8Array {
  return textOf(JSON.stringify([processId, channel, payload]));
}

function decode(value: Uint8Array): Notification {
  const parts = JSON.parse(Buffer.from(value).toString()) as [number, string, string];
  const [processId, channel, payload] = parts;
  return { processId, channel, payload };
}
