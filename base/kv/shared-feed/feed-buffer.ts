/**
 * Reads one feed continuously, and keeps its most recent transactions. A change wakes only the waiters whose span
 * contains its key. Waiters for a single key are found by a lookup, and those for equal spans by one comparison.
 */
import { must } from '../../assert.ts';
import { keyAfter, spanContains, type Key, type Span } from '../../span.ts';
import { maxTimestamp, TS_MAX, type Timestamp } from '../../timestamp.ts';
import { concerns, type ChangeBatch, type KeyedChange, type SourcePorts } from './change-source.ts';

export interface Waiter {
  readonly span: Span;
  /** The result of `placeOf`. */
  readonly place: Place;
  /** The waiter is also woken when the buffer is resolved at this timestamp. */
  wakeTs: Timestamp;
  /** Called once per wait. The span has had no change from the start of the wait up to `unchangedUpTo`. */
  wake(unchangedUpTo: Timestamp, error?: Error): void;
}

/** Where the waiters for a span are kept. */
export interface Place {
  readonly isOneKey: boolean;
  readonly name: string;
}

export function placeOf({ start, end }: Span): Place {
  const isOneKey = end === keyAfter(start);
  return { isOneKey, name: isOneKey ? start : `${start.length} ${start}${end}` };
}

interface Group {
  readonly span: Span;
  readonly waiters: Set<Waiter>;
}

export class FeedBuffer<C extends KeyedChange> {
  /** The buffer has all changes in `(floor, resolved]`. */
  floor: Timestamp;
  resolved: Timestamp;
  readonly #ports: SourcePorts<C>;
  readonly #closing = new AbortController();
  /** In the feed's order. It may end with a part of a transaction above `resolved`. */
  #changes: C[] = [];
  #bytes = 0;
  readonly #byKey = new Map<string, Group>();
  readonly #bySpan = new Map<string, Group>();
  readonly #byTime = new Set<Waiter>();

  constructor(ports: SourcePorts<C>, after: Timestamp) {
    this.#ports = ports;
    this.floor = this.resolved = after;
    this.#run().catch((error: unknown) => this.close(error as Error));
  }

  get isOpen(): boolean {
    return !this.#closing.signal.aborted;
  }

  /** Returns the whole transactions of a span above `after`, which must not be below the floor. */
  read(span: Span, after: Timestamp): ChangeBatch<C> {
    const changes: C[] = [];
    for (let at = this.#firstAbove(after); at < this.#changes.length; at++) {
      const change = must(this.#changes[at]);
      if (change.ts > this.resolved) break;
      if (concerns(change, span)) changes.push(change);
    }
    return { changes, resolved: maxTimestamp(after, this.resolved) };
  }

  /** Begins a wait. The waiter must have read everything up to `resolved` in the same synchronous step. */
  add(waiter: Waiter): void {
    const { span, place } = waiter;
    const groups = place.isOneKey ? this.#byKey : this.#bySpan;
    const group = groups.getOrInsertComputed(place.name, () => ({ span, waiters: new Set() }));
    group.waiters.add(waiter);
    if (waiter.wakeTs < TS_MAX) this.#byTime.add(waiter);
  }

  /** Ends a wait now. It does nothing if the waiter has already been woken. */
  wake(waiter: Waiter): void {
    const { isOneKey, name } = waiter.place;
    const groups = isOneKey ? this.#byKey : this.#bySpan;
    const waiters = groups.get(name)?.waiters;
    if (waiters?.delete(waiter) !== true) return;
    if (waiters.size === 0) groups.delete(name);
    this.#byTime.delete(waiter);
    waiter.wake(this.resolved);
  }

  close(error?: Error): void {
    if (!this.isOpen) return;
    this.#closing.abort();
    this.#changes = [];
    this.#wakeAll(this.resolved, error);
  }

  async #run(): Promise<void> {
    const source = await this.#ports.open(this.floor, this.#closing.signal);
    try {
      while (this.isOpen) this.#append(await source.next());
    } finally {
      source.close();
    }
  }

  #append({ changes, resolved }: ChangeBatch<C>): void {
    if (!this.isOpen) return;
    const before = this.resolved;
    for (const change of changes) {
      // The beginning of a transaction that is larger than the buffer has been evicted already.
      if (change.ts <= this.floor) continue;
      this.#changes.push(change);
      this.#bytes += this.#ports.sizeOf(change);
    }
    this.resolved = maxTimestamp(before, resolved);
    for (let at = this.#firstAbove(before); at < this.#changes.length; at++) {
      const { key, ts, isForAll } = must(this.#changes[at]);
      if (ts > this.resolved) break;
      if (isForAll === true) this.#wakeAll(before);
      else this.#wakeWaitersFor(key, before);
    }
    for (const waiter of this.#byTime) if (waiter.wakeTs <= this.resolved) this.wake(waiter);
    if (this.#bytes > this.#ports.bufferBytes) this.#evict();
  }

  #wakeWaitersFor(key: Key, unchangedUpTo: Timestamp): void {
    this.#wakeGroup(this.#byKey, key, unchangedUpTo);
    for (const [name, { span }] of this.#bySpan)
      if (spanContains(span, key)) this.#wakeGroup(this.#bySpan, name, unchangedUpTo);
  }

  #wakeGroup(groups: Map<string, Group>, name: string, upTo: Timestamp, error?: Error): void {
    const group = groups.get(name);
    if (group === undefined) return;
    groups.delete(name);
    for (const waiter of group.waiters) {
      if (waiter.wakeTs < TS_MAX) this.#byTime.delete(waiter);
      waiter.wake(upTo, error);
    }
  }

  /** Drops the oldest transactions, down to half of the limit, so that the array is seldom copied. */
  #evict(): void {
    let count = 0;
    for (const change of this.#changes) {
      if (this.#bytes <= this.#ports.bufferBytes / 2 && change.ts > this.floor) break;
      this.#bytes -= this.#ports.sizeOf(change);
      this.floor = change.ts;
      count++;
    }
    this.#changes = this.#changes.slice(count);
    // The waiters have not been compared with an unfinished transaction, so they have to read it themselves.
    if (this.floor > this.resolved) this.#wakeAll(this.resolved);
  }

  #wakeAll(unchangedUpTo: Timestamp, error?: Error): void {
    for (const groups of [this.#byKey, this.#bySpan])
      for (const name of groups.keys()) this.#wakeGroup(groups, name, unchangedUpTo, error);
  }

  #firstAbove(ts: Timestamp): number {
    let low = 0;
    for (let high = this.#changes.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (must(this.#changes[middle]).ts <= ts) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
