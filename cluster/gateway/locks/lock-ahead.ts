/**
 * Locks rows before their turn, to save round trips. While a statement asks for its locks, the client's next statements
 * may already be waiting (sql/session/run/look-ahead.ts). Their predicted keys are then requested too, and they find
 * their rows in `KnownRows`. The later rows of one statement are locked in the same way.
 *
 * The requests take all locks or none, and never queue for a row or a table, so a lock timeout is still reported for
 * the statement that waits. After a refusal, each statement locks its own rows. The locks are released when an earlier
 * statement has to wait, because they could cause a deadlock (TXN-60).
 *
 * A prediction can be wrong. The locks whose turn has not come are released before a request that was not predicted,
 * and a lock that its statement has not asked for is released at the end of that statement (spare-locks.ts).
 */
import { must } from '../../../base/assert.ts';
import { KvError, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { LockOptions, TableFence, UpcomingLock } from '../../../base/kv/kv-txn.ts';
import { includes, type LockStrength } from '../../../base/kv/lock-strength.ts';
import { allEnded, type MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockedReply } from '../../protocol/replies.ts';
import type { Footprint } from '../footprint.ts';
import type { Values } from '../reads/known-rows.ts';
import { groupByKey } from '../routing/by-range.ts';
import type { SnapshotView, TxnContext } from '../txn.ts';
import { ignoreNotAvailable, type LockRequests } from './lock-client.ts';
import { filtered } from '../../../base/short-list.ts';

/** A look-ahead takes no further statements once it has this many keys. */
export const AHEAD_KEYS_MAX = threshold('lock-ahead.AHEAD_KEYS_MAX', 256, 2);
/** One of several requests must not wait for a reservation while the others hold locks. No shorter limit exists. */
const NO_WAIT_MS = 1;

export interface AheadLock {
  readonly key: Key;
  readonly table: TableFence;
  readonly strength: LockStrength;
  /** The number of statements between the running one and the first that needs the lock. */
  readonly distance: number;
}

type Txn = TxnContext<'router'> & {
  readonly snapshot: SnapshotView;
  readonly footprint: Pick<Footprint, 'fences' | 'grants' | 'rows'>;
};

export interface AheadRequests extends Pick<LockRequests, 'request'> {
  /** Advances the snapshot to the locked rows. */
  catchUpWith(range: RangeDescriptor, reply: LockedReply): MaybePromise<void>;
}

/** The keys of one request. */
interface Group {
  readonly range: RangeDescriptor;
  readonly strength: LockStrength;
  readonly locks: readonly AheadLock[];
  readonly keys: readonly Key[];
}

/**
 * Returns the locks in the order of their first use, starting with `own`. It stops before an upgrade, because other
 * transactions may have to get in between. Returns undefined if that leaves no further key.
 */
export function withUpcoming(
  own: UpcomingLock,
  upcoming: Iterable<UpcomingLock>,
  held: ReadonlyMap<Key, LockStrength>,
  keysMax: number,
): AheadLock[] | undefined {
  const all = new Map<Key, AheadLock>();
  const tryAdd = ({ keys, table, strength, distance = 0 }: UpcomingLock): boolean => {
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (!includes(all.get(key)?.strength ?? held.get(key) ?? strength, strength)) return false;
    }
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (!all.has(key))
        all.set(key, { key, table, strength: held.get(key) ?? strength, distance });
    }
    return true;
  };
  if (!tryAdd(own)) return undefined;
  const ownCount = all.size;
  for (const lock of upcoming) if (!tryAdd(lock) || all.size >= keysMax) break;
  return all.size > ownCount ? [...all.values()] : undefined;
}

/**
 * Takes all the locks and keeps their rows, or takes none. Resolves to the rows that are valid at the snapshot, or to
 * undefined if a lock was not free or a range has changed.
 */
export async function tryLockAll(
  txn: Txn,
  requests: AheadRequests,
  locks: readonly AheadLock[],
  { timeoutMs }: LockOptions,
): Promise<ReadonlyMap<Key, Values[number]> | undefined> {
  const groups = groupByKey(txn.services.router, locks).flatMap(byStrength);
  const replies = await (groups.length === 1
    ? askOne(txn, requests, must(groups[0]), timeoutMs)
    : askSeveral(txn, requests, groups));
  if (replies === undefined) return undefined;
  for (let i = 0; i < replies.length; i++)
    await requests.catchUpWith(must(groups[i]).range, must(replies[i]));
  const { rows } = txn.footprint;
  const ts = must(txn.snapshot.ts);
  const values = new Map<Key, Values[number]>();
  rows.enlarge();
  replies.forEach((reply, i) => {
    // Another reply may have moved the snapshot beyond this one.
    if (replies.length > 1 && reply.hlc < ts) return;
    must(groups[i]).locks.forEach(({ key, table, strength }, at) => {
      const value = reply.rows[at]?.value;
      values.set(key, value);
      rows.add([key], [value], table, ts, ts, strength);
    });
  });
  return values;
}

function byStrength({
  range,
  items,
}: {
  range: RangeDescriptor;
  items: readonly AheadLock[];
}): Group[] {
  const { strength } = must(items[0]);
  const locks = filtered(items, (each) => each.strength === strength);
  const group = { range, strength, locks, keys: locks.map(({ key }) => key) };
  if (locks === items) return [group];
  return [
    group,
    ...byStrength({ range, items: items.filter((each) => each.strength !== strength) }),
  ];
}

async function askOne(
  txn: Txn,
  requests: AheadRequests,
  group: Group,
  timeoutMs: number,
): Promise<readonly LockedReply[] | undefined> {
  let reply: LockedReply | undefined;
  try {
    reply = await ask(txn, requests, group, timeoutMs, false);
  } catch (error) {
    ignoreNotAvailable(error);
    txn.footprint.grants.noteSkipped(new Set(group.keys));
  }
  if (reply === undefined) return undefined;
  keepGrant(txn, group, reply);
  return [reply];
}

/** An error counts as a refusal. If it matters, the statement that needs the lock gets it again. */
async function askSeveral(
  txn: Txn,
  requests: AheadRequests,
  groups: readonly Group[],
): Promise<readonly LockedReply[] | undefined> {
  const { grants, rows } = txn.footprint;
  const fresh = groups.flatMap(({ keys }) => keys).filter((key) => !grants.locks.has(key));
  const marks = new Map(fresh.map((key) => [key, grants.count]));
  const replies = await allEnded(
    groups.map((group) => ask(txn, requests, group, NO_WAIT_MS, true).catch(ignoreKvError)),
  );
  txn.checkActive();
  if (txn.cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
  if (replies.every((reply) => reply !== undefined)) {
    for (const [i, reply] of replies.entries()) keepGrant(txn, must(groups[i]), reply);
    return replies;
  }
  grants.releaseKeys(marks);
  rows.forget(fresh);
  await grants.whenUnlocked();
  txn.checkActive();
  return undefined;
}

async function ask(
  { footprint }: Txn,
  requests: AheadRequests,
  group: Group,
  timeoutMs: number,
  isBrief: boolean,
): Promise<LockedReply | undefined> {
  const tables = new Set(group.locks.map(({ table }) => table));
  return requests.request(group.range, {
    keys: group.keys,
    fences: [...tables].flatMap((each) => footprint.fences.fencesToCheck(each)),
    options: { strength: group.strength, timeoutMs, wait: 'nowait' },
    isAhead: true,
    isBrief,
  });
}

function keepGrant(txn: Txn, group: Group, { grant }: LockedReply): void {
  txn.checkActive();
  txn.footprint.grants.keep(grant, group.range, { keys: group.keys, fenceLocks: [] });
}
