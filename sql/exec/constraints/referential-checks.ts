/**
 * The referencing side of a foreign key: checks that a written row refers to a row that exists.
 *
 * A check is skipped if its row has since been deleted, moved to another key, or changed to reference something else.
 * That is safe because every such write queues its own check: see `ReferenceCheck.updated`.
 *
 * The referenced row is read only as an existence check, under a shared constraint lock (TXN-18). Transactions that
 * reference the same row therefore do not conflict.
 */
import { appended } from '../../../base/short-list.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import type { FencedKey } from '../../../base/kv/kv-txn.ts';
import type { Row } from '../../types/datum.ts';
import type { Deferral } from './deferred-constraints.ts';
import type { ForeignKeyLink, Reference } from './foreign-key-link.ts';
import { KeyMap } from '../key-map.ts';
import { MemoryBudget, datumBytes } from '../memory-budget.ts';
import type { EventContext } from './referential-work.ts';
import { codecOf } from '../tables/table-codec.ts';
import type { UpdatedKeys } from '../tables/table-writer.ts';
import type { EventHandler } from '../triggers/event-queue.ts';
import { isLeaseTable } from '../../catalog/tables/lease-table.ts';
import { referencedRow } from './presumed-constraints.ts';
import { constraintFence } from '../tables/needed-values.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * A queued foreign key check: the key of the written row, the key that it references (null if no row can match), and a
 * serial number. `isRewrite` means that a referential action has written the row again, which supersedes its earlier
 * checks.
 */
type CheckEvent = readonly [
  rowKey: Key,
  referenced: Key | null,
  serial: number,
  isRewrite: boolean,
];

/** The most referenced keys that are looked up in one request. */
const KEYS_AT_ONCE = threshold('referential-checks.KEYS_AT_ONCE', 5000, 1);
/** The cache of looked-up keys is cleared when their length adds up to this many bytes. */
const CACHED_BYTES_MAX = threshold('referential-checks.CACHED_BYTES_MAX', 4 << 20, 8);

export class ReferenceCheck implements EventHandler {
  /** The name by which the check is ordered among the triggers of a row (row-events.ts). */
  readonly name = 'RI_ConstraintTrigger_c_';
  readonly deferral: Deferral;
  readonly #context: EventContext;
  readonly #link: ForeignKeyLink;
  readonly #schemaEpoch: number;
  /**
   * Caches whether each referenced key exists. An entry is valid as long as the transaction has not written that key.
   */
  readonly #exists = new Map<Key, boolean>();
  #cachedBytes = 0;
  #serial = 0;
  #hasRewrites = false;
  /**
   * The serial number of the last rewrite of each row. Built lazily, when a failing check turns out to be superseded.
   */
  #latest: { readonly serials: KeyMap<number>; readonly budget: MemoryBudget } | undefined;

  constructor(context: EventContext, link: ForeignKeyLink) {
    this.deferral = { kind: 'reference', constraint: link.key, table: link.from.id };
    this.#context = context;
    this.#link = link;
    this.#schemaEpoch = context.ports.tables.triggers.schemaEpoch;
  }

  inserted(row: Row, key: Key): void {
    const reference = this.#link.referenceOf(row, this.#context.ports.ctx);
    if (typeof reference !== 'object' || !this.#presumes(reference.key, row))
      this.#queue(key, reference);
  }

  /** Returns true if the transaction presumes that the referenced row exists (TXN-34). */
  #presumes(referenced: Key, row: Row): boolean {
    const { txn, ctx, tables, lock } = this.#context.ports;
    const link = this.#link;
    if (txn.presumptions === undefined || isLeaseTable(link.to) || link.key.hasPeriod) return false;
    const known = this.#exists.get(referenced);
    if (known !== undefined) return known;
    if (!txn.presumptions.tryAdd([referencedRow(link, referenced, row, ctx)])) return false;
    // A transaction that presumes leaves this lock to its commit too, so the call does not wait.
    void link.lockKeys(txn, [referenced], {
      strength: 'key share',
      timeoutMs: lock.timeoutMs,
      isDeferred: true,
    });
    this.#exists.set(referenced, true);
    tables.countScans(link.to, link.referencedOid, 1);
    return true;
  }

  /** Returns the key that a check of the row would look up, if there is one. */
  keyFor(row: Row): FencedKey | undefined {
    const link = this.#link;
    const reference = link.referenceOf(row, this.#context.ports.ctx);
    return typeof reference !== 'object' || link.key.hasPeriod
      ? undefined
      : link.fenced(reference.key);
  }

  /**
   * Queues a check for an updated row. As in PostgreSQL, even an unchanged reference is checked if the transaction has
   * written the row before. The check for that earlier write may still be pending, and it would not find the row under
   * its new key.
   */
  updated(before: Row, after: Row, keys: UpdatedKeys): void {
    const { ports, queue } = this.#context;
    const reference = this.#link.referenceOf(after, ports.ctx);
    if (!keys.wasWritten && isSame(this.#link.referenceOf(before, ports.ctx), reference)) return;
    this.#queue(keys.after, reference, keys.wasWritten && queue.isRunning);
  }

  /** Queues a check that was deferred, using the current contents of the row. */
  *resume(rowKey: Key): Steps<void> {
    const row = yield* this.#rowAt(this.#link, rowKey);
    if (row !== undefined) this.inserted(row, rowKey);
  }

  #queue(rowKey: Key, reference: Reference, isRewrite = false): void {
    if (reference === 'nothing') return;
    const { queue, mayRemoveRows } = this.#context;
    const key = keyIn(reference);
    // Skip the queue if the cache already shows that the referenced row exists, because `select` would drop the event.
    const isKnown = !mayRemoveRows && key !== null && this.#exists.get(key) === true;
    if (isKnown && !this.#mayHaveChanged(key)) return;
    queue.add(this, [rowKey, key, ++this.#serial, isRewrite]);
    if (!isRewrite) return;
    this.#hasRewrites = true;
    this.#noteRewrite(rowKey, this.#serial);
  }

  #noteRewrite(rowKey: Key, serial: number): void {
    if (this.#latest === undefined) return;
    const { serials, budget } = this.#latest;
    if (serials.get(rowKey) === undefined) budget.add(datumBytes(rowKey));
    serials.set(rowKey, serial);
  }

  /** Whether a later check of the same row replaces this one. */
  *#isSuperseded([rowKey, , serial]: CheckEvent): Steps<boolean> {
    if (this.#latest !== undefined) return serial < (this.#latest.serials.get(rowKey) ?? 0);
    const found = { isLater: false };
    yield* this.#eachRewrite((key, own) => (found.isLater ||= key === rowKey && own > serial));
    if (!found.isLater) return false;
    const budget = MemoryBudget.forUnspillable('foreign key check', this.#context.ports);
    this.#latest = { serials: new KeyMap(), budget };
    yield* this.#eachRewrite((key, own) => this.#noteRewrite(key, own));
    return true;
  }

  *#eachRewrite(visit: (rowKey: Key, serial: number) => unknown): Steps<void> {
    if (!this.#hasRewrites) return;
    const { queue } = this.#context;
    yield* queue.select();
    yield* queue.readAhead(this, (event) => {
      const [rowKey, , serial, isRewrite] = event as CheckEvent;
      if (isRewrite) visit(rowKey, serial);
      return true;
    });
  }

  /**
   * Selects the events that have to stay in the queue. If the statement removes no rows, a check that passes now can be
   * dropped.
   */
  *select(events: readonly Row[]): Steps<readonly boolean[]> {
    if (this.#context.mayRemoveRows) return new Array<boolean>(events.length).fill(true);
    yield* this.#lookUp(referencedKeysOf(events));
    return this.#areUnconfirmed(events);
  }

  #areUnconfirmed(events: readonly Row[]): boolean[] {
    const answers = new Array<boolean>(events.length);
    for (let i = 0; i < events.length; i++) {
      const key = (events[i] as CheckEvent)[1];
      answers[i] = key === null || this.#exists.get(key) !== true;
    }
    return answers;
  }

  /**
   * Only a check that fails now has to be deferred. If the referenced row exists, only its removal can break the
   * constraint, and that queues its own event.
   */
  *mustDefer(event: Row): Steps<boolean> {
    return !(yield* this.#passes(event as CheckEvent));
  }

  *fire(event: Row): Steps<void> {
    if (yield* this.#passes(event as CheckEvent)) return;
    const [rowKey, referenced] = event as CheckEvent;
    const { ports, links } = this.#context;
    // A trigger may have inserted the referenced row, which may still be buffered, so flush first.
    yield* ports.tables.triggers.settle();
    const { from, key } = this.#link;
    const link = this.#isCurrent ? this.#link : yield* links.current(from.id, key.oid);
    const row = link && (yield* this.#rowAt(link, rowKey));
    if (link === undefined || row === undefined) return;
    const reference = link.referenceOf(row, ports.ctx);
    const now = keyIn(reference);
    if (reference === 'nothing' || (link === this.#link && now !== referenced)) return;
    ports.tables.countScans(link.to, link.referencedOid, 1);
    // The key may belong to a partition that this node does not know yet.
    if (now === null) yield* links.confirm(link.tree);
    const [exists] = now === null ? [false] : yield* link.mayReference(ports.txn, [now]);
    if (exists === true || (yield* this.#isSuperseded(event as CheckEvent))) return;
    throw link.notPresent(row, ports.ctx);
  }

  /** Whether `#link` is still valid. A trigger may have changed the schema since it was created. */
  get #isCurrent(): boolean {
    return this.#context.ports.tables.triggers.schemaEpoch === this.#schemaEpoch;
  }

  *#passes([, referenced]: CheckEvent): Steps<boolean> {
    if (referenced === null || !this.#isCurrent) return false;
    const keys = new Set<Key | null>([referenced]);
    if (!this.#exists.has(referenced) && !this.#link.key.hasPeriod) {
      let count = 0;
      yield* this.#context.queue.readAhead(this, (event) => {
        keys.add((event as CheckEvent)[1]);
        return ++count < KEYS_AT_ONCE.value;
      });
    }
    yield* this.#lookUp([...keys]);
    return this.#exists.get(referenced) === true;
  }

  /** The rows that cover a period have keys of their own, so a cached answer for a period is never reused. */
  #mayHaveChanged(key: Key): boolean {
    return this.#link.key.hasPeriod ?? this.#context.ports.txn.wrote(key);
  }

  /** Brings the `#exists` cache up to date for `keys`, which are distinct, in one batched read. */
  #lookUp(keys: readonly (Key | null)[]): Steps<void> {
    if (this.#cachedBytes > CACHED_BYTES_MAX.value) {
      this.#exists.clear();
      this.#cachedBytes = 0;
    }
    let unknown: Key[] = [];
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] ?? null;
      if (key === null) continue;
      if (!this.#exists.has(key)) this.#cachedBytes += datumBytes(key);
      else if (!this.#mayHaveChanged(key)) continue;
      unknown = appended(unknown, key);
    }
    return unknown.length === 0 ? NO_STEPS : this.#lockAndRead(unknown);
  }

  *#lockAndRead(unknown: readonly Key[]): Steps<void> {
    const { txn } = this.#context.ports;
    this.#context.ports.tables.countScans(this.#link.to, this.#link.referencedOid, unknown.length);
    const lock = this.#context.constraintLock(this.#link.key, 'key share');
    const locking = this.#link.lockKeys(txn, unknown, lock);
    if (locking instanceof Promise) yield* wait(locking);
    const found = yield* this.#link.mayReference(txn, unknown, this.#context.queue.yielder);
    for (let i = 0; i < unknown.length; i++) this.#exists.set(unknown[i] as Key, found[i] === true);
  }

  *#rowAt({ from }: ForeignKeyLink, key: Key): Steps<Row | undefined> {
    const codec = codecOf(from);
    const value = yield* wait(this.#context.ports.txn.get(key, constraintFence(from)));
    return value === undefined ? undefined : codec.readRow({ key, value });
  }
}

/** Returns the distinct keys that the events reference. Often they all reference one, and need no set. */
function referencedKeysOf(events: readonly Row[]): readonly (Key | null)[] {
  const first = (events[0] as CheckEvent)[1];
  let keys: Set<Key | null> | undefined;
  for (let i = 1; i < events.length; i++) {
    const key = (events[i] as CheckEvent)[1];
    if (key !== first) (keys ??= new Set<Key | null>().add(first)).add(key);
  }
  return keys === undefined ? [first] : Array.from(keys);
}

function keyIn(reference: Reference): Key | null {
  return typeof reference === 'object' ? reference.key : null;
}

function isSame(a: Reference, b: Reference): boolean {
  if (typeof a === 'object' && typeof b === 'object') return a.key === b.key;
  return a === b && a === 'nothing';
}
