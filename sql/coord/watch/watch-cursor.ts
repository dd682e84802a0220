/**
 * One client's position in the feed of its tables. It collects the events that match the client's prefixes, and hands
 * them out in whole revisions.
 */
import { must } from '../../../base/assert.ts';
import type { Timer } from '../../../base/kv/shared-feed/change-source.ts';
import type { Subscription } from '../../../base/kv/shared-feed/subscription.ts';
import { KEY_MAX, KEY_MIN, prefixSpan, type Key, type Span } from '../../../base/span.ts';
import { TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import { errorOfEvent, revisionTooLarge } from './watch-errors.ts';
import type { WatchEvent } from './watch-event.ts';
import type { WatchMemory } from './watch-memory.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A call returns no further revision once it has this many bytes of events. */
const CALL_BYTES = threshold('watch-cursor.CALL_BYTES', 1 << 20, 128);
const REVISION_BYTES_MAX = 64 << 20;

/** The key prefix for each watched table, by id. An empty prefix matches all rows. */
export type Prefixes = ReadonlyMap<number, Key>;

export interface CursorWait {
  /** The wait lasts at least until the cursor has every event up to this timestamp, unless a call's worth is ready. */
  readonly dueTs: Timestamp;
  /** If true, the wait also lasts until there is an event. */
  readonly needsEvents: boolean;
  /** The wait ends in any case after this time, or when one of the signals is aborted. */
  readonly timeoutMs: number;
  readonly signals: readonly AbortSignal[];
}

export interface CursorPorts {
  readonly subscription: Subscription<WatchEvent>;
  readonly memory: WatchMemory;
  readonly scheduler: { after(delayMs: number, fn: () => void): Timer };
  readonly resolveSoon: (ts: Timestamp) => void;
}

/** Returns a span that contains the keys of all prefixes. */
export function spanOfPrefixes(prefixes: Prefixes): Span {
  const [only = KEY_MIN, other] = new Set(prefixes.values());
  return only === KEY_MIN || other !== undefined
    ? { start: KEY_MIN, end: KEY_MAX }
    : prefixSpan(only);
}

export class WatchCursor {
  readonly prefixes: Prefixes;
  /** Every event at or below this timestamp has been handed out. */
  position: Timestamp;
  readonly #ports: CursorPorts;
  /** The events above `position`. Those above `#resolved` belong to a transaction that is not complete yet. */
  #events: WatchEvent[] = [];
  #bytes = 0;
  #resolved: Timestamp;

  constructor(ports: CursorPorts, prefixes: Prefixes, after: Timestamp) {
    this.#ports = ports;
    this.prefixes = prefixes;
    this.position = this.#resolved = after;
  }

  get hasRevision(): boolean {
    const [first] = this.#events;
    return first !== undefined && first.ts <= this.#resolved;
  }

  /** Whether a new cursor at `position` would have to repeat work that this one has done. */
  get isCatchingUp(): boolean {
    return this.#events.length > 0 || this.#ports.subscription.isBehind;
  }

  async wait({ dueTs, needsEvents, timeoutMs, signals }: CursorWait): Promise<void> {
    const { subscription, scheduler, resolveSoon } = this.#ports;
    let isOver = signals.some(({ aborted }) => aborted);
    const end = (): void => {
      isOver = true;
      subscription.wakeAt(TS_ZERO);
    };
    const isDone = (): boolean => {
      const isDue = this.#resolved >= dueTs;
      if (this.hasRevision) return isOver || isDue || this.#bytes >= CALL_BYTES.value;
      return isOver || (isDue && !needsEvents);
    };
    const timer = scheduler.after(timeoutMs, end);
    for (const signal of signals) signal.addEventListener('abort', end);
    try {
      if (this.#resolved < dueTs) resolveSoon(dueTs);
      while (!isDone()) await this.#fetch(dueTs);
    } finally {
      timer.cancel();
      for (const signal of signals) signal.removeEventListener('abort', end);
    }
  }

  /**
   * Hands out the first revisions, and advances `position` past them. It stops before a revision that the watch cannot
   * continue after, and throws if that is the first.
   */
  take(): readonly WatchEvent[] {
    const events = this.#events;
    let count = 0;
    let bytes = 0;
    while (bytes < CALL_BYTES.value && count < events.length) {
      const { ts } = must(events[count]);
      if (ts > this.#resolved) break;
      const revision = revisionAt(events, count);
      if (revision.error !== undefined && count === 0) throw revision.error;
      if (revision.error !== undefined) break;
      count = revision.end;
      bytes += revision.bytes;
    }
    this.#events = events.slice(count);
    this.#bytes -= bytes;
    this.#ports.memory.resize(this.#bytes);
    const firstLeft = this.#events[0]?.ts ?? Infinity;
    this.position = Math.min(this.#resolved, firstLeft - 1) as Timestamp;
    return events.slice(0, count);
  }

  close(): void {
    this.#ports.subscription.close();
    this.#ports.memory.resize(0);
  }

  async #fetch(dueTs: Timestamp): Promise<void> {
    const { subscription, memory } = this.#ports;
    // The rest of an incomplete transaction may have no event for this cursor.
    for (const ts of [dueTs, this.#events.at(-1)?.ts ?? TS_ZERO]) {
      if (ts > this.#resolved) subscription.wakeAt(ts);
    }
    const { changes, resolved } = await subscription.next();
    for (const event of changes) {
      if (!this.#matches(event)) continue;
      this.#events.push(event);
      this.#bytes += event.bytes;
    }
    this.#resolved = resolved;
    const [first] = this.#events;
    if (first !== undefined && !this.hasRevision && this.#bytes > REVISION_BYTES_MAX)
      throw tooManyBytes(first.ts);
    memory.resize(this.#bytes);
  }

  #matches({ kind, key, table, isForAll }: WatchEvent): boolean {
    const prefix = must(this.prefixes.get(table.id));
    if (kind === 'new key') return prefix !== KEY_MIN;
    return isForAll === true || key.startsWith(prefix);
  }
}

/** Measures the revision that starts at index `from`. `error` is set if a watch cannot continue after it. */
function revisionAt(
  events: readonly WatchEvent[],
  from: number,
): { readonly end: number; readonly bytes: number; readonly error: Error | undefined } {
  const { ts } = must(events[from]);
  let end = from;
  let bytes = 0;
  let error: Error | undefined;
  for (let event = events[end]; event?.ts === ts; event = events[++end]) {
    bytes += event.bytes;
    error ??= errorOfEvent(event);
  }
  return {
    end,
    bytes,
    error: error ?? (bytes > REVISION_BYTES_MAX ? tooManyBytes(ts) : undefined),
  };
}

function tooManyBytes(ts: Timestamp): Error {
  return revisionTooLarge(ts, `Its changes take more than ${REVISION_BYTES_MAX >> 20} MiB.`);
}
