/**
 * Every way in which a statement can wait, and the one function that performs a wait (TXN-46). `pg_stat_activity`,
 * `pg_blocking_pids()`, traces, the console and the manual all take their waits from here.
 *
 * A round trip or a sync is not a wait, because it ends without the help of another transaction or a timer.
 */
import { isBroken } from './sim-hooks/mutant.ts';
import type { Trace } from './trace.ts';
import type { Key, Span } from './span.ts';

interface WaitKind {
  /** `wait_event_type` and `wait_event` in `pg_stat_activity`. */
  readonly type: 'Lock' | 'IPC' | 'IO' | 'Extension' | 'Timeout';
  readonly event: string;
  /**
   * What keeps the wait from lasting forever in a cycle of sessions (TXN-45):
   *
   * - `graph`: it is an edge of the waits-for graph, so the deadlock detector breaks the cycle.
   * - `idle`: any client may end it, so it has no edge. The session counts as idle (idleness.ts).
   * - `deadline`: it is for another session, but ends after a few seconds.
   * - `never`: the awaited work waits for no client, and for no lock that a client can hold.
   */
  readonly inCycle: 'graph' | 'idle' | 'deadline' | 'never';
  /** What the statement waits for. */
  readonly awaited: string;
}

/** The keys are the names of trace events. Nodes send them to each other. */
export const WAITS = {
  'lock wait': {
    type: 'Lock',
    event: 'transactionid',
    inCycle: 'graph',
    awaited:
      'a row lock. As in PostgreSQL, later waiters show `tuple`, a table lock shows `relation`, and an advisory lock `advisory`',
  },
  'reservation wait': {
    type: 'Lock',
    event: 'reservation',
    inCycle: 'graph',
    awaited:
      'a transaction that has reserved the rows, or one that is writing rows which this one wants to reserve',
  },
  'seal wait': {
    type: 'Lock',
    event: 'seal',
    inCycle: 'graph',
    awaited: 'a writing block that has read the rows which this one writes, or the other way round',
  },
  'turn wait': {
    type: 'Lock',
    event: 'turn',
    inCycle: 'graph',
    awaited: 'its turn in the mode `serial`',
  },
  'commit wait': {
    type: 'IPC',
    event: 'commit',
    inCycle: 'never',
    awaited: 'a transaction that is committing changes to the rows',
  },
  'lock record wait': {
    type: 'Lock',
    event: 'advisory',
    inCycle: 'deadline',
    awaited: 'an advisory lock that was granted by an earlier leader, or whose node does not reply',
  },
  'coord wait': {
    type: 'Extension',
    event: 'coord lock',
    inCycle: 'idle',
    awaited: 'the holder of a lock in `coord.lock()`',
  },
  'lease wait': {
    type: 'Extension',
    event: 'coord lease',
    inCycle: 'never',
    awaited: 'the transaction that renews its lease, or that requests a lock for it',
  },
  'watch wait': {
    type: 'Extension',
    event: 'coord watch',
    inCycle: 'idle',
    awaited: 'changes in `coord.watch()`',
  },
  'slot wait': {
    type: 'IPC',
    event: 'replication slot',
    inCycle: 'deadline',
    awaited:
      'closed sessions that are releasing their replication slots. A slot in use shows `advisory`',
  },
  'catalog wait': {
    type: 'IPC',
    event: 'catalog',
    inCycle: 'never',
    awaited: "a session that is loading the node's copy of the system catalogs",
  },
  'worker wait': {
    type: 'IPC',
    event: 'worker',
    inCycle: 'never',
    awaited: 'a worker process that runs a costly function call',
  },
  'session wait': {
    type: 'IPC',
    event: 'session',
    inCycle: 'deadline',
    awaited: 'the other sessions of a database that it drops, renames or copies',
  },
  'sequence wait': {
    type: 'IPC',
    event: 'sequence',
    inCycle: 'never',
    awaited: 'sequence numbers, or a node that is handing them out',
  },
  'object id wait': {
    type: 'IPC',
    event: 'object id',
    inCycle: 'never',
    awaited: 'the transaction that reserves ids for new tables and other objects',
  },
  'notification wait': {
    type: 'IPC',
    event: 'notification queue',
    inCycle: 'never',
    awaited:
      'its node to start listening for notifications, or to read those that the session has sent',
  },
  'leader wait': {
    type: 'IPC',
    event: 'leader',
    inCycle: 'never',
    awaited: 'a range that has no serving leader, as after a failure or during a split',
  },
  'ceiling wait': {
    type: 'IPC',
    event: 'ceiling',
    inCycle: 'never',
    awaited: 'a leader that raises its read ceiling',
  },
  'bulk wait': {
    type: 'IO',
    event: 'bulk write',
    inCycle: 'never',
    awaited: 'other large writes, or a replica that is behind',
  },
  'disk wait': {
    type: 'IO',
    event: 'disk space',
    inCycle: 'never',
    awaited: 'free disk space at a replica',
  },
  'retry wait': {
    type: 'Timeout',
    event: 'retry',
    inCycle: 'never',
    awaited: 'the end of the pause before another attempt',
  },
  'snapshot wait': {
    type: 'Timeout',
    event: 'snapshot',
    inCycle: 'never',
    awaited: 'a snapshot that can be compared with a change stream, for up to a second',
  },
  sleep: {
    type: 'Timeout',
    event: 'PgSleep',
    inCycle: 'never',
    awaited: 'the end of `pg_sleep()`',
  },
} as const satisfies Record<string, WaitKind>;

export type WaitName = keyof typeof WAITS;

/**
 * The waits that are edges of the waits-for graph. Only a request in a leader's queue can perform one (`queueWait`), and
 * only `LockClient`, which enters it into the graph, can send such a request.
 */
export type GraphWaitName = {
  [Name in WaitName]: (typeof WAITS)[Name]['inCycle'] extends 'graph' ? Name : never;
}[WaitName];

export type PlainWaitName = Exclude<WaitName, GraphWaitName>;

export interface Wait {
  readonly name: WaitName;
  /** Returns the ids of the transactions, sessions or `coord` locks that block it now. */
  readonly blockers?: (() => readonly string[]) | undefined;
  /** Set by `delegatedWait`. */
  readonly spans?: () => readonly Span[];
}

/** A wait as one node reports it to another. */
export interface ReportedWait {
  readonly name: WaitName;
  readonly blockers: readonly string[];
  readonly spans?: readonly Span[] | undefined;
}

/** `waiter` is the id of a transaction, or of a read that carries none. */
export interface RequestWait extends ReportedWait {
  readonly waiter: string;
  /** The first key of the request. */
  readonly key?: Key | undefined;
}

/** A session or a leader. */
export interface WaitOwner<Each extends Wait = Wait> {
  openWaits?: Set<Each> | undefined;
}

/** Lists the wait among those of its owner until `work` settles. A value that is no promise needs no wait. */
export function performWait<Each extends Wait>(
  owner: WaitOwner<Each>,
  wait: Each,
  work: unknown,
  observer: { watch(wait: Wait, work: unknown): void } | undefined,
): void {
  if (!(work instanceof Promise) || isBroken('TXN-46')) return;
  const waits = (owner.openWaits ??= new Set());
  const end = (): unknown => waits.delete(wait);
  waits.add(wait);
  work.then(end, end);
  observer?.watch(wait, work);
}

/** The cancellation of a session's statements. */
export interface WaitingSession extends WaitOwner {
  readonly meter?: { readonly trace?: Trace | undefined } | undefined;
}

/** Performs a wait at the gateway, and returns `work`. */
export function sessionWait<Work>(
  session: WaitingSession | undefined,
  name: PlainWaitName,
  work: Work,
  blockers?: Wait['blockers'],
): Work {
  if (session !== undefined) performWait(session, { name, blockers }, work, session.meter?.trace);
  return work;
}

/**
 * Like `sessionWait`, for work that some node does outside any session, often for several sessions at once. Whatever
 * blocks such a request in `spans` blocks the session too. The waits-for graph does not link the two, so the work must
 * leave any wait for a client's lock to a transaction of the session, as renewal-batcher.ts does.
 */
export function delegatedWait<Work>(
  session: WaitingSession,
  name: PlainWaitName,
  work: Work,
  spans: () => readonly Span[],
): Work {
  performWait(session, { name, spans }, work, session.meter?.trace);
  return work;
}

/** The id of a session that blocks others without a lock. */
export function sessionBlockerId(processId: number): string {
  return `session ${processId}`;
}

export function reportWait({ name, blockers, spans }: Wait): ReportedWait {
  return { name, blockers: blockers?.() ?? [], spans: spans?.() };
}
