/**
 * Decides how an access gets its snapshot, where it reads, and what it waits for. `planAccess` is a pure function of
 * the access, the table's concurrency mode, the layout of the cluster, and the gateway's forecasts.
 *
 * A plan affects only speed and waiting. The executor checks that a reply is valid at the snapshot (validity.ts), a
 * replica checks that it is closed, and the commit checks the locks. Forecasts choose between messages, and never decide
 * whether an access waits for locks.
 */

/** Where the access's range is, as far as the gateway knows. */
interface Layout {
  readonly leader: 'here' | 'remote' | 'unknown';
  readonly isOnlyRange: boolean;
  /** The leader and this node are a majority of the acceptors, so a request can double as the gather (TXN-1). */
  readonly isMajority: boolean;
  /** The local replica. A follower counts only if an opening round can close it. */
  readonly replica: 'leader' | 'follower' | 'none';
  /** The gateway's clock alone is a gather (CLOCK-5). */
  readonly holdsEveryLease: boolean;
  /** The shortcut `opening-round` is on, and for a lock request `round-beside-lock` too. */
  readonly hasRounds: boolean;
  /** Clock rounds of other transactions are in flight, or go through a delegate (CLOCK-8). */
  readonly clock: 'idle' | 'shared' | 'crowded';
}

/** What the gateway has learned from earlier transactions. */
interface Forecasts {
  /** Transactions that begin in this range go on to read from remote leaders (leader-forecast.ts). */
  readonly expectsRemoteReads: boolean;
  /** Transactions that begin with a lock in this table go on to read other rows. */
  readonly expectsReadsAfterLock: boolean;
  /** A request beside the gather will probably be valid at the snapshot (early-requests.ts). */
  readonly expectsEarlySuccess: boolean;
  /** Writes in flight have recently kept the reply to a read from closing its range. */
  readonly expectsOpenRanges: boolean;
}

/** The access that takes the snapshot. */
export interface FirstAccess extends Layout, Forecasts {
  readonly kind: 'first';
  /** `none` needs only a snapshot. `several` reads the range and others. */
  readonly request: 'none' | 'several' | 'read' | 'lock';
}

/** A read of one range at the snapshot. */
export interface ReadAccess {
  readonly kind: 'read';
  /** This node leads the range. */
  readonly isLed: boolean;
  /**
   * Whether the range is closed at the snapshot: long ago (TXN-19), for this transaction (TXN-16), or not yet. Opening
   * rounds do not apply to an `open` range. They would to one with `no replica`, if this node had a follower to close.
   */
  readonly closure: 'past' | 'closed' | 'closable' | 'no replica' | 'open';
}

/** The row locks that a write implies. `isMajority` and the forecast matter only without a snapshot. */
export interface WriteAccess
  extends
    Pick<Layout, 'leader' | 'isOnlyRange' | 'isMajority'>,
    Pick<Forecasts, 'expectsReadsAfterLock'> {
  readonly kind: 'write';
  readonly hasSnapshot: boolean;
  /** The table's concurrency mode, set or learned, allows optimistic locks (TXN-34). */
  readonly isModeOptimistic: boolean;
  /** The transaction and its statement allow them too. */
  readonly mayBeOptimistic: boolean;
  /** The optimistic locks so far: they cover these keys, or must be confirmed before a wait for them, or neither. */
  readonly earlierLocks: 'same' | 'unconfirmed' | 'none';
  readonly isInOneRange: boolean;
  /** The statement needs values that only the leader has. */
  readonly needsLeader: boolean;
}

/** A lock of a lone statement that may skip its wait (TXN-64). */
interface LoneLockAccess {
  readonly kind: 'lone lock';
  readonly isClosed: boolean;
}

/** The further rows that a statement is going to read, while its first access takes the snapshot (prefetch.ts). */
interface PrefetchAccess extends Pick<Layout, 'isOnlyRange' | 'hasRounds'> {
  readonly kind: 'prefetch';
}

/** A statement that presumes all its checks. It has no snapshot, but its commit needs a gather (TXN-1). */
interface PresumedAccess {
  readonly kind: 'presumed';
  readonly nodeCount: number;
}

export type Access =
  | FirstAccess
  | ReadAccess
  | WriteAccess
  | LoneLockAccess
  | PrefetchAccess
  | PresumedAccess;

export interface AccessPlan {
  /**
   * What takes the snapshot. `both` sends the request beside an opening round (TXN-31), and `clock and request` beside a
   * clock round. Undefined if there is a snapshot, or a further plan takes it.
   */
  readonly snapshot:
    | 'own clock'
    | 'clock round'
    | 'opening round'
    | 'request'
    | 'both'
    | 'clock and request'
    | undefined;
  /** Undefined if the rows are read under a further plan. The leader answers whatever a replica declines. */
  readonly readsAt: 'leader' | 'replica' | undefined;
  /** `closing` is the leader's reply to an opening round. */
  readonly waitsFor: 'locks' | 'closing' | undefined;
  /** The round beside a lock request also closes the local replica of its range. */
  readonly closesRange: boolean;
  /** The forecasts that must count this transaction, so that they can change. */
  readonly trains: 'leaders' | 'leaders and early' | 'first lock' | undefined;
  /** Shown in a trace. */
  readonly reason: string;
}

function plan(
  reason: string,
  { snapshot, readsAt, waitsFor, closesRange = false, trains }: Partial<AccessPlan>,
): AccessPlan {
  return { snapshot, readsAt, waitsFor, closesRange, trains, reason };
}

const BY_CLOCK = { snapshot: 'clock round' } as const;
const BY_ROUND = { snapshot: 'opening round', trains: 'leaders' } as const;
const BY_READ = { snapshot: 'request', readsAt: 'leader' } as const;
const LOCKING = { readsAt: 'leader', waitsFor: 'locks' } as const;
const EARLY = { trains: 'leaders and early' } as const;

/** Every plan. They are constants, so that planning allocates none. */
export const PLANS = {
  ownClock: plan('this node is certain to lead every range', { snapshot: 'own clock' }),
  clockOnly: plan('an opening round does not apply', BY_CLOCK),
  clockInCrowd: plan('many nodes are asking the acceptors', BY_CLOCK),
  clockForLocalReads: plan('no remote reads are expected', { ...BY_CLOCK, trains: 'leaders' }),
  clockBeforeRead: plan('early requests have had to be repeated', { ...BY_CLOCK, ...EARLY }),
  roundForReplica: plan('a local replica may serve the read', { ...BY_ROUND, waitsFor: 'closing' }),
  roundForLaterReads: plan('remote reads are expected', BY_ROUND),
  roundBeforeRead: plan('early requests have had to be repeated', { ...BY_ROUND, ...EARLY }),
  readAsGather: plan('the leader and this node are a majority', BY_READ),
  onlyRead: plan('no further remote reads are expected', { ...BY_READ, trains: 'leaders' }),
  earlyRead: plan('no local replica can serve the read', {
    ...BY_READ,
    ...EARLY,
    snapshot: 'both',
  }),

  lockAsGather: plan('the leader and this node are a majority', {
    ...LOCKING,
    snapshot: 'request',
  }),
  onlyLock: plan('no remote reads are expected', {
    ...LOCKING,
    snapshot: 'request',
    trains: 'leaders',
  }),
  lockBesideRound: plan('remote reads are expected', {
    ...LOCKING,
    snapshot: 'both',
    trains: 'leaders',
  }),
  lockBesideClosing: plan('further reads are expected', {
    ...LOCKING,
    snapshot: 'both',
    closesRange: true,
    trains: 'leaders',
  }),
  earlyLock: plan('the leader and this node are no majority', {
    ...LOCKING,
    ...EARLY,
    snapshot: 'both',
  }),
  lockBesideClock: plan('other transactions share the clock round', {
    ...LOCKING,
    ...EARLY,
    snapshot: 'clock and request',
  }),
  lockAfterSnapshot: plan('the request cannot take the snapshot', LOCKING),
  lockAfterBackoff: plan('early requests have had to be repeated', { ...LOCKING, ...EARLY }),

  pastRead: plan('the range is closed at a later time', { readsAt: 'replica' }),
  closedRead: plan('the range is closed at the snapshot', { readsAt: 'replica' }),
  closingRead: plan('an opening round may close the range', {
    readsAt: 'replica',
    waitsFor: 'closing',
    trains: 'leaders',
  }),
  ledRead: plan('this node leads the range', { readsAt: 'leader' }),
  openRead: plan('the range is not closed at the snapshot', { readsAt: 'leader' }),
  remoteRead: plan('no local replica can serve the read', { readsAt: 'leader', trains: 'leaders' }),

  optimistic: plan('the concurrency mode allows optimistic locks', {}),
  skippedWait: plan('the statement can run again, and recent locks were free', {}),
  lockBesideReads: plan('the locks travel beside the first read', { waitsFor: 'locks' }),
  lockBeforeReads: plan('further reads are expected', { waitsFor: 'locks', trains: 'first lock' }),
  lockAndRead: plan('one request can lock, read and gather', { ...LOCKING, trains: 'first lock' }),
  lockDirectly: plan('the leader is this node, or unknown', LOCKING),
  lockByMode: plan('the concurrency mode allows no optimistic locks', LOCKING),
  lockByTransaction: plan('the transaction allows no optimistic locks', LOCKING),
  lockForValues: plan('only the leader has the rows', LOCKING),

  earlyPrefetch: plan('early reads can travel beside the opening round', { readsAt: 'leader' }),
  noPrefetch: plan('the rows are read once there is a snapshot', {}),
  prepareAsGather: plan('any two nodes are a majority', { snapshot: 'request' }),
  clockBeforePrepare: plan('a prepare cannot double as the gather', BY_CLOCK),
} as const;

export function planAccess(access: Access): AccessPlan {
  if (access.kind === 'read')
    return access.isLed && access.closure !== 'past' ? PLANS.ledRead : READS[access.closure];
  if (access.kind === 'write') return planWrite(access);
  if (access.kind === 'lone lock') return access.isClosed ? PLANS.skippedWait : PLANS.lockForValues;
  if (access.kind === 'prefetch')
    return access.hasRounds && !access.isOnlyRange ? PLANS.earlyPrefetch : PLANS.noPrefetch;
  if (access.kind === 'presumed')
    return access.nodeCount <= 3 ? PLANS.prepareAsGather : PLANS.clockBeforePrepare;
  if (access.request === 'none' || access.request === 'several') return planRound(access);
  return access.request === 'lock' ? planFirstLock(access) : planFirstRead(access);
}

const READS: Record<ReadAccess['closure'], AccessPlan> = {
  past: PLANS.pastRead,
  closed: PLANS.closedRead,
  closable: PLANS.closingRead,
  'no replica': PLANS.remoteRead,
  open: PLANS.openRead,
};

/** Plans a snapshot that no request travels with. */
function planRound(access: FirstAccess): AccessPlan {
  const isLed = access.replica === 'leader';
  if (!access.hasRounds || (access.isOnlyRange && (isLed || access.leader === 'unknown')))
    return PLANS.clockOnly;
  if (access.holdsEveryLease) return PLANS.ownClock;
  if (access.clock === 'crowded') return PLANS.clockInCrowd;
  if (!isLed && access.request !== 'none') return PLANS.roundForReplica;
  return access.expectsRemoteReads ? PLANS.roundForLaterReads : PLANS.clockForLocalReads;
}

function planFirstRead(access: FirstAccess): AccessPlan {
  const { isMajority, replica } = access;
  // With one range, a round gains nothing, unless writes in flight keep a read's reply from closing it.
  const closesItself = isMajority && !access.expectsOpenRanges;
  if (!access.hasRounds || (access.isOnlyRange && closesItself))
    return isMajority ? PLANS.readAsGather : PLANS.clockOnly;
  if (replica !== 'none') return planRound(access);
  if (access.isOnlyRange && access.leader === 'unknown') return PLANS.clockOnly;
  if (isMajority && !access.expectsRemoteReads) return PLANS.onlyRead;
  if (access.clock === 'crowded') return PLANS.clockInCrowd;
  if (access.expectsEarlySuccess) return PLANS.earlyRead;
  return access.expectsRemoteReads ? PLANS.roundBeforeRead : PLANS.clockBeforeRead;
}

function planFirstLock(access: FirstAccess): AccessPlan {
  if (access.leader !== 'remote') return PLANS.lockAfterSnapshot;
  if (access.isMajority) {
    if (!access.hasRounds) return PLANS.lockAsGather;
    if (access.isOnlyRange) {
      const isRoundUseful = access.expectsReadsAfterLock && access.replica === 'follower';
      return isRoundUseful ? PLANS.lockBesideClosing : PLANS.lockAsGather;
    }
    return access.expectsRemoteReads ? PLANS.lockBesideRound : PLANS.onlyLock;
  }
  if (!access.hasRounds) return PLANS.lockAfterSnapshot;
  if (!access.expectsEarlySuccess) return PLANS.lockAfterBackoff;
  const { clock, expectsRemoteReads } = access;
  const isShared = clock === 'crowded' || (clock === 'shared' && !expectsRemoteReads);
  return isShared ? PLANS.lockBesideClock : PLANS.earlyLock;
}

/** Locks are optimistic only where that is allowed, and saves a round trip. */
function planWrite(access: WriteAccess): AccessPlan {
  const { leader, hasSnapshot, isModeOptimistic, mayBeOptimistic } = access;
  if (access.earlierLocks === 'same') return hasSnapshot ? PLANS.optimistic : PLANS.lockBesideReads;
  const isOneRequest = access.isInOneRange && access.earlierLocks === 'none';
  if (leader === 'unknown' || (leader === 'here' && isOneRequest)) return PLANS.lockDirectly;
  if (!hasSnapshot && access.isOnlyRange && access.isMajority) {
    const isRoundUseful = access.expectsReadsAfterLock && isModeOptimistic && mayBeOptimistic;
    return isRoundUseful ? PLANS.lockBeforeReads : PLANS.lockAndRead;
  }
  if (!isModeOptimistic) return PLANS.lockByMode;
  if (!mayBeOptimistic) return PLANS.lockByTransaction;
  if (!hasSnapshot) return PLANS.lockBesideReads;
  return isOneRequest && access.needsLeader ? PLANS.lockForValues : PLANS.optimistic;
}

const SNAPSHOT_TEXTS: Readonly<Record<string, string>> = {
  both: 'opening round beside the request',
  'clock and request': 'clock round beside the request',
};

/** Returns the text of a plan in a trace. */
export function describePlan({ snapshot, readsAt, waitsFor, reason }: AccessPlan): string {
  const steps = [
    snapshot && `snapshot by ${SNAPSHOT_TEXTS[snapshot] ?? snapshot}`,
    readsAt && `read at ${readsAt}`,
    waitsFor && `wait for ${waitsFor}`,
  ].filter((step) => step !== undefined);
  return `${steps.join(', ') || 'no wait'}: ${reason}`;
}
