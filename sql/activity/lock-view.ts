/**
 * Presents the locks of all sessions as PostgreSQL's `pg_locks` would, and computes which sessions block which. The view
 * is derived from the state of transactions, the lock queues at the leaders, and the open waits (TXN-46).
 *
 * As in PostgreSQL, a row lock appears as a lock on the id of the transaction that holds it. The first waiter waits for
 * that transaction and holds the `tuple` lock. Later waiters wait for the `tuple` lock.
 */
import { must } from '../../base/assert.ts';
import type { LockParty, LockQueue } from '../../base/kv/lock-queue.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import { excludes } from '../../base/kv/lock-strength.ts';
import { ADVISORY_LOCKS_SPAN, tableIdOf } from '../../base/kv/keyspace.ts';
import { spanContains } from '../../base/span.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import type { NodeView, ReportedSession } from './peer-sessions.ts';
import { LONG_NAMES } from '../../base/kv/kv-advisory-lock.ts';
import { type ReportedWait, WAITS, sessionBlockerId } from '../../base/waits.ts';

const TABLE_MODES: Readonly<Record<LockStrength, string>> = {
  'key share': 'RowShareLock',
  share: 'RowExclusiveLock',
  'no key update': 'ShareRowExclusiveLock',
  update: 'AccessExclusiveLock',
};
const USE_MODES = {
  read: 'AccessShareLock',
  'locked rows': 'RowShareLock',
  written: 'RowExclusiveLock',
  'schema changed': 'AccessExclusiveLock',
} as const;

/** Decodes an advisory lock's name into the `pg_locks` columns `database`, `classid`, `objid` and `objsubid`. */
export function advisoryObject(name: string): SystemRow {
  const bytes = Buffer.from(name, 'latin1');
  return {
    locktype: 'advisory',
    database: name.length > 9 ? bytes.readUInt32BE(9) : FIRST_DATABASE,
    classid: bytes.readUInt32BE(1),
    objid: bytes.readUInt32BE(5),
    objsubid: (bytes[0] ?? 0) % LONG_NAMES,
  };
}

/**
 * Derives a numeric transaction id for display from the id of a lock owner. It combines the node number with the low
 * bytes of the node's counter.
 */
export function transactionNumber(id: string): number {
  if (id.length < 13) return Number(id) + 2;
  const at = (i: number): number => id.charCodeAt(i);
  return at(8) * 0x1000000 + at(10) * 0x10000 + at(11) * 0x100 + at(12);
}

export class LockView {
  readonly #sessions: readonly ReportedSession[];
  readonly #queues: readonly LockQueue[];
  readonly #byTxnId: ReadonlyMap<string, ReportedSession>;
  /** The waits of each session by process id, with those at its gateway first. */
  readonly #waits = new Map<number, readonly ReportedWait[]>();
  /** The positions of each session in the lock queues, by process id. */
  readonly #places: ReadonlyMap<number | undefined, readonly { queue: LockQueue; at: number }[]>;

  constructor(nodes: readonly NodeView[]) {
    this.#sessions = nodes.flatMap((node) => node.sessions);
    this.#queues = nodes.flatMap((node) => node.queues);
    this.#byTxnId = new Map(
      this.#sessions.flatMap((session) =>
        [...session.lockIds, sessionBlockerId(session.pid)].map((id) => [id, session] as const),
      ),
    );
    this.#places = Map.groupBy(
      this.#queues.flatMap((queue) => queue.waiting.map(({ id }, at) => ({ id, queue, at }))),
      ({ id }) => this.#byTxnId.get(id)?.pid,
    );
    const atLeaders = nodes.flatMap((node) => node.waits ?? []);
    const byWaiter = Map.groupBy(atLeaders, ({ waiter }) => waiter);
    const unowned = atLeaders.filter(({ waiter }) => !this.#byTxnId.has(waiter));
    for (const { pid, state, lockIds, requestIds, waits = [] } of this.#sessions) {
      if (state !== 'active') continue;
      const ofRequests = lockIds.concat(requestIds ?? []).flatMap((id) => byWaiter.get(id) ?? []);
      const delegated = waits
        .flatMap(({ spans }) => spans ?? [])
        .flatMap((span) =>
          unowned.filter(({ key }) => key !== undefined && spanContains(span, key)),
        );
      // A newer release may have further kinds.
      const known = waits.concat(ofRequests, delegated).filter(({ name }) => name in WAITS);
      this.#waits.set(pid, known);
    }
  }

  /** Returns the process ids of the sessions behind the ids of blockers. */
  sessionsOf(ids: readonly string[]): readonly number[] {
    return [...new Set(ids.flatMap((id) => this.#byTxnId.get(id)?.pid ?? []))];
  }

  /**
   * Returns the process ids of the sessions that block `pid`: those that hold a conflicting lock, or are queued ahead
   * of it for one, or else those that its other waits name.
   */
  blockersOf(pid: number): readonly number[] {
    const found = new Set<number>();
    for (const { queue, at } of this.#places.get(pid) ?? []) {
      const { holders, waiting } = queue;
      const self = must(waiting[at]);
      const isTuple = at > 0 && kindOf(queue) === 'transactionid';
      const others = isTuple ? waiting.slice(0, 1) : [...holders, ...waiting.slice(0, at)];
      for (const other of others) {
        const session = this.#byTxnId.get(other.id);
        const isInTheWay = excludes(other.strength, self.strength);
        if (session !== undefined && session.pid !== pid && isInTheWay) found.add(session.pid);
      }
    }
    for (const { blockers } of found.size > 0 ? [] : (this.#waits.get(pid) ?? [])) {
      for (const other of this.sessionsOf(blockers)) if (other !== pid) found.add(other);
    }
    return [...found];
  }

  /** Returns the wait that `pg_stat_activity` shows for a session. A turn is also a lock, but has its own name. */
  waitOf(pid: number): { readonly type: string; readonly event: string } | undefined {
    const name = this.#waits.get(pid)?.[0]?.name;
    const place = this.#places.get(pid)?.[0];
    if (place === undefined || name === 'turn wait') return name && WAITS[name];
    const kind = kindOf(place.queue);
    const isTuple = kind === 'transactionid' && place.at > 0;
    return { type: 'Lock', event: isTuple ? 'tuple' : kind };
  }

  /** Yields the rows of `pg_locks`, except those for granted advisory locks. */
  *rows(): Iterable<SystemRow> {
    const held = new Set<string>();
    for (const session of this.#sessions) {
      const { transaction } = session;
      if (transaction === undefined) continue;
      const { id, uses, tableLocks, hasChanges } = transaction;
      const virtualxid = virtualOf(session);
      yield granted(session, { locktype: 'virtualxid', virtualxid }, 'ExclusiveLock');
      for (const { tableId, how } of uses) {
        yield granted(session, relation(session, tableId), USE_MODES[how]);
      }
      for (const { tableId, mode } of tableLocks)
        yield granted(session, relation(session, tableId), mode);
      if (!hasChanges && !uses.some(({ how }) => how !== 'read')) continue;
      held.add(id);
      yield granted(session, transactionOf(id), 'ExclusiveLock');
    }
    for (const queue of this.#queues) yield* this.#queueRows(queue, held);
  }

  *#queueRows(queue: LockQueue, held: Set<string>): Iterable<SystemRow> {
    const { holders, waiting } = queue;
    const kind = kindOf(queue);
    if (kind === 'transactionid') {
      for (const { id } of holders) {
        const session = this.#byTxnId.get(id);
        if (session === undefined || held.has(id)) continue;
        held.add(id);
        yield granted(session, transactionOf(id), 'ExclusiveLock');
      }
    }
    for (const [i, self] of waiting.entries()) {
      const session = this.#byTxnId.get(self.id);
      if (session === undefined) continue;
      if (kind === 'transactionid') yield* rowWait(session, queue, self, i === 0);
      else if (kind === 'advisory') {
        const mode = self.strength === 'share' ? 'ShareLock' : 'ExclusiveLock';
        yield waitingFor(session, advisoryObject(queue.key.slice(1)), mode);
      } else {
        const table = relation(session, must(tableIdOf(queue.key)));
        yield waitingFor(session, table, TABLE_MODES[self.strength]);
      }
    }
  }
}

function* rowWait(
  session: ReportedSession,
  { key, holders, waiting }: LockQueue,
  self: LockParty,
  isFirst: boolean,
): Iterable<SystemRow> {
  const tableId = tableIdOf(key);
  if (tableId !== undefined) {
    const tuple = {
      ...relation(session, tableId),
      locktype: 'tuple',
      page: pseudoPageOf(must(waiting[0])),
      tuple: 1,
    };
    const make = isFirst ? granted : waitingFor;
    yield make(session, tuple, 'ExclusiveLock');
  }
  const holder = holders.find(
    (each) => each.id !== self.id && excludes(each.strength, self.strength),
  );
  if (holder !== undefined && (isFirst || tableId === undefined)) {
    yield waitingFor(session, transactionOf(holder.id), 'ShareLock');
  }
}

function kindOf({ key, isOfTable }: LockQueue): 'transactionid' | 'relation' | 'advisory' {
  if (spanContains(ADVISORY_LOCKS_SPAN, key)) return 'advisory';
  return isOfTable && tableIdOf(key) !== undefined ? 'relation' : 'transactionid';
}

function relation({ database = FIRST_DATABASE }: ReportedSession, oid: number): SystemRow {
  return { locktype: 'relation', database, relation: oid };
}

function transactionOf(id: string): SystemRow {
  return { locktype: 'transactionid', transactionid: String(transactionNumber(id)) };
}

/**
 * Returns a stand-in for the page number, because rows are not stored in heap pages. A transaction waits for one row at
 * a time, so the first waiter identifies the row. Every role can read the number, so it must not depend on the key. Even
 * a keyed hash would let a role test guesses, by waiting for keys of its choice in the same table.
 */
function pseudoPageOf(firstWaiter: LockParty): number {
  return transactionNumber(firstWaiter.id) & 0x7fffffff;
}

function virtualOf({ pid, transaction, lockIds }: ReportedSession): string {
  return `${pid}/${transactionNumber(transaction?.id ?? lockIds[0] ?? '0')}`;
}

function granted(session: ReportedSession, object: SystemRow, mode: string): SystemRow {
  const { pid } = session;
  const virtualtransaction = virtualOf(session);
  return { ...object, mode, pid, virtualtransaction, granted: true, fastpath: false };
}

function waitingFor(session: ReportedSession, object: SystemRow, mode: string): SystemRow {
  return { ...granted(session, object, mode), granted: false };
}
