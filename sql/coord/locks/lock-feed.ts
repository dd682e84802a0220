/**
 * The feed through which the lock waiters of a node learn what has happened. Its events are keyed by the waiter that
 * they concern, so a hand-over wakes one waiter.
 */
import type { FeedChange } from '../../../base/kv/kv-feed.ts';
import type { KeyedChange } from '../../../base/kv/shared-feed/change-source.ts';
import { SharedFeed } from '../../../base/kv/shared-feed/shared-feed.ts';
import { pointSpan, spanContains, type Key, type Span } from '../../../base/span.ts';
import type { LeasePorts, LeaseTables } from '../leases/lease-tables.ts';
import { readClaim } from './lock-queue.ts';
import type { LockHolders } from './lock-holders.ts';
import { threshold } from '../../../base/thresholds.ts';

const BUFFER_BYTES = threshold('lock-feed.BUFFER_BYTES', 1 << 20, 256);
const EVENT_BYTES = 100;

export interface LockEvent extends KeyedChange {
  /** Set if the waiter's lease has been granted the lock. */
  readonly grant?: { readonly token: bigint; readonly callId: bigint | null };
}

/** The events in which a lease gets the lock or leaves its queue. */
export function waiterSpan(name: string, lease: bigint): Span {
  return pointSpan(`${lease} ${name}` as Key);
}

/** The events in which a lock is released and not handed over. */
export function vacancySpan(name: string): Span {
  return pointSpan(`free ${name}` as Key);
}

export function lockFeed(
  { database, env }: LeasePorts,
  tables: LeaseTables,
  holders: LockHolders,
): SharedFeed<LockEvent> {
  const { kv } = database;
  const spans = [tables.locks.span, tables.queue.span];
  spans.sort((a, b) => (a.start < b.start ? -1 : 1));
  return new SharedFeed<LockEvent>({
    scheduler: env.scheduler,
    now: () => kv.now(),
    bufferBytes: BUFFER_BYTES.value,
    sizeOf: ({ key }) => EVENT_BYTES + 2 * key.length,
    open(after, signal) {
      const feed = kv.feed({
        spans,
        after,
        wantsOld: true,
        isPrompt: true,
        purpose: 'coord.lock',
        signal,
      });
      return {
        async next() {
          const { changes, resolved } = await feed.next();
          return { changes: eventsOf(tables, changes, holders), resolved };
        },
        close: () => feed.close(),
      };
    },
  });
}

/** A hand-over that two batches divide looks like a vacancy, which only causes a needless check. */
function eventsOf(
  { locks, queue }: LeaseTables,
  changes: readonly FeedChange[],
  holders: LockHolders,
): LockEvent[] {
  const events: LockEvent[] = [];
  const handOvers = new Set<string>();
  for (const { key, ts, value, old } of changes) {
    const isLock = spanContains(locks.span, key);
    const stored = value ?? old;
    if (stored === undefined || (value !== undefined && (!isLock || old !== undefined))) continue;
    const { name, number, lease, callId } = readClaim(isLock ? locks : queue, {
      key,
      value: stored,
    });
    if (!isLock) events.push({ key: waiterSpan(name, lease).start, ts });
    else if (value === undefined) events.push({ key: vacancySpan(name).start, ts });
    else {
      events.push({ key: waiterSpan(name, lease).start, ts, grant: { token: number, callId } });
      holders.noteGrant({ name, number, lease });
      handOvers.add(`${ts} ${vacancySpan(name).start}`);
    }
  }
  return events.filter(({ key, ts }) => !handOvers.has(`${ts} ${key}`));
}
