/**
 * The wire format of range requests and replies (requests.ts): a tag, and then the fields in the order of these tables.
 * The previous release reads the same tables, so a changed one may be used only once the upgrade is finalized.
 */
import {
  readFences,
  readLargeValue,
  readNumbers,
  writeFences,
  writeLargeValue,
  writeNumbers,
} from '../../base/kv/field-codec.ts';
import type { NewFence, TableFence } from '../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import {
  readNewFences,
  readPosition,
  readWrites,
  writeNewFences,
  writePosition,
  writeWrites,
} from './codec-parts.ts';
import type { Field } from './fields.ts';
import {
  ATTEMPT_ID,
  BOOL,
  BYTES,
  FLOAT,
  KEY,
  KEYS,
  LOCAL,
  MILLISECONDS,
  NODE,
  SPAN,
  SPANS,
  TEXT,
  TS,
  TXN_ID,
  UINT,
  VALUE,
  choice,
  list,
  optional,
  plain,
  record,
  retired,
  tagged,
  trailing,
  union,
} from './fields.ts';
import { READS } from './filter-codec.ts';
import type {
  DeferredProgram,
  LockGrant,
  LockRequest,
  PresumedPart,
  RangeRequest,
  Routed,
  RowLock,
  Unrouted,
  Write,
} from './requests.ts';
import type { EarlyReply, LockedValue, LogPosition, RangeReply, TracedReply } from './replies.ts';
import { PACKED_PART, ROWS } from './row-fields.ts';
import { CLAIM_RANK, ROW_CLAIM, SCAN_REACH } from './reservations.ts';
import type { VoterTerm } from '../../base/kv/confirmation.ts';
import type { LargeValue } from '../../base/kv/value-references.ts';
import type { BodyCodec } from '../transport/body-codec.ts';
import { SEALED_WORK } from './seals.ts';

/** Lower tags are unused. */
const FIRST_TAG = 64;

const STRENGTH = choice<LockStrength>('update', 'share', 'no key update', 'key share');
const WAIT = choice<LockRequest['wait']>('block', 'nowait', 'skip');
const TABLE_IDS: Field<readonly number[]> = { write: writeNumbers, read: readNumbers };
const FENCES: Field<readonly TableFence[]> = { write: writeFences, read: readFences };
const NEW_FENCES: Field<readonly NewFence[]> = {
  write: writeNewFences,
  read: readNewFences,
};
const WRITES: Field<readonly Write[]> = { write: writeWrites, read: readWrites };
const ROW_LOCKS = list(record<RowLock>({ key: KEY, strength: STRENGTH }));
const GRANT = record<LockGrant>({
  rangeId: UINT,
  generation: UINT,
  term: UINT,
  epoch: UINT,
});
const DEFERRED = list(record<DeferredProgram>({ key: KEY, run: LOCAL, bytes: BYTES }));
/** A program for another node is always encoded. */
const PROGRAM = record<{ readonly bytes: Uint8Array }>({ bytes: BYTES });
const POSITION: Field<LogPosition | undefined> = {
  write: writePosition,
  read: readPosition,
};

const LARGE_VALUE: Field<LargeValue> = { write: writeLargeValue, read: readLargeValue };

/** A release 8 node cannot read it (`SAFE_DEFAULTS_VERSION`). */
const VOTER = record<VoterTerm>({ node: NODE, term: UINT });

const ROUTE = { rangeId: UINT, generation: UINT };
const OF_TXN = { ...ROUTE, txnId: TXN_ID };
const OF_ATTEMPT = { ...ROUTE, attemptId: ATTEMPT_ID };
const READ = {
  ...ROUTE,
  ts: TS,
  fences: FENCES,
  openedBy: optional(NODE),
  isEarly: BOOL,
  voter: optional(VOTER),
  isConfirmed: LOCAL,
  origin: LOCAL,
};
const COMMIT = {
  ...OF_ATTEMPT,
  txnId: TXN_ID,
  anchor: KEY,
  readTs: TS,
  acceptsEarlyReply: BOOL,
  ledIn: LOCAL,
};

export const REQUEST = union<RangeRequest>(FIRST_TAG, {
  get: { ...READ, keys: KEYS, isVersioned: BOOL, nonTransactional: LOCAL },
  scan: {
    ...READ,
    span: SPAN,
    reverse: BOOL,
    limitRows: UINT,
    limitBytes: UINT,
    isPacked: BOOL,
    decodedOf: LOCAL,
  },
  lock: {
    ...OF_TXN,
    keys: KEYS,
    strength: STRENGTH,
    wait: WAIT,
    limitRows: UINT,
    timeoutMs: MILLISECONDS,
    readTs: TS,
    isOpening: BOOL,
    revalidate: READS,
    fences: FENCES,
    fenceLocks: TABLE_IDS,
    alsoRead: KEYS,
    inSpans: BOOL,
    isAhead: BOOL,
    skipsValues: BOOL,
    // `REQUEST_BODY` encodes it.
    isRestoring: LOCAL,
  },
  tryLock: { ...OF_TXN, locks: ROW_LOCKS, isAwaited: BOOL, freeSince: trailing(TS) },
  revalidate: {
    ...ROUTE,
    spans: READS,
    fromTs: TS,
    toTs: TS,
    looksBack: BOOL,
    wholeRows: trailing(TABLE_IDS),
  },
  prepare: {
    ...COMMIT,
    span: SPAN,
    participants: optional(SPANS),
    onePhase: BOOL,
    othersTs: optional(TS),
    reads: READS,
    fences: TABLE_IDS,
    planned: FENCES,
    writes: WRITES,
    stagedParts: UINT,
    fenceWrites: NEW_FENCES,
    lockedKeys: KEYS,
    grants: list(GRANT),
    mayBackdate: retired(BOOL, false),
    commitAt: optional(TS),
    optimisticLocks: optional(ROW_LOCKS),
    presumed: optional(
      record<PresumedPart>({ unused: KEYS, needsGather: BOOL, ticket: optional(FLOAT) }),
    ),
    deferred: DEFERRED,
    notAfter: optional(TS),
    skipsNotice: BOOL,
    wholeRows: tagged(1, TABLE_IDS),
    rightsTs: tagged(2, TS),
    passesSeals: tagged(3, BOOL),
    freeSince: tagged(4, TS),
  },
  run: {
    ...COMMIT,
    after: optional(ATTEMPT_ID),
    timeoutMs: MILLISECONDS,
    program: PROGRAM,
    ticket: optional(FLOAT),
    requiredKeys: tagged(1, KEYS),
    rightsTs: tagged(2, TS),
  },
  stage: { ...OF_ATTEMPT, part: UINT, chunk: BYTES },
  resolve: { ...OF_ATTEMPT, anchor: KEY, span: SPAN, commitTs: TS },
  vote: { ...OF_ATTEMPT, anchor: KEY, span: SPAN },
  forget: { ...OF_ATTEMPT, others: optional(list(ATTEMPT_ID)), span: SPAN },
  release: { ...OF_TXN, reportsWaiters: trailing(BOOL) },
  progress: OF_TXN,
  recordReads: { ...OF_TXN, spans: SPANS, readTs: TS },
  unlock: { ...OF_TXN, keys: KEYS, weakened: ROW_LOCKS, fences: TABLE_IDS, endsSpans: BOOL },
  checkGrant: { ...OF_TXN, grant: GRANT, voter: trailing(VOTER) },
  blockers: {
    ...OF_TXN,
    all: optional(list(TXN_ID)),
    inCycleWith: optional(TXN_ID),
    mustWin: trailing(BOOL),
  },
  split: { ...ROUTE, at: KEY, rightId: UINT },
  transfer: { ...ROUTE, to: NODE },
  readLease: { ...ROUTE, tableId: UINT },
  describe: ROUTE,
  idle: { ...OF_TXN, idleMs: FLOAT },
  reserve: {
    ...OF_TXN,
    claims: list(ROW_CLAIM),
    action: choice('queue', undefined, 'withdraw', 'win'),
    rank: CLAIM_RANK,
    isAhead: retired(BOOL, false),
    timeoutMs: UINT,
    waitMaxMs: MILLISECONDS,
    readTs: TS,
    reach: trailing(SCAN_REACH),
  },
  awaitCommit: { ...OF_TXN, blockedBy: ATTEMPT_ID },
  largeValues: { ...ROUTE, references: list(LARGE_VALUE) },
  seal: {
    ...OF_TXN,
    step: UINT,
    isCommit: BOOL,
    work: SEALED_WORK,
    locks: ROW_LOCKS,
    readTs: TS,
    mayWait: BOOL,
    timeoutMs: MILLISECONDS,
  },
  unseal: { ...OF_TXN, claimsFrom: UINT, intentsFrom: UINT, until: UINT },
});

/**
 * A request as a whole message. It is followed by the `largeColumns` of a read's fence, or by a lock request's
 * `isRestoring`.
 */
export const REQUEST_BODY: BodyCodec<RangeRequest> = {
  write(out, request) {
    REQUEST.write(out, request);
    const ids = fenceOfRead(request)?.largeColumns;
    if (ids !== undefined) writeNumbers(out, ids);
    else if (request.kind === 'lock' && request.isRestoring === true) out.bool(true);
  },
  read(reader) {
    const request = REQUEST.read(reader);
    if (reader.remaining === 0) return request;
    const fence = fenceOfRead(request);
    if (fence !== undefined) Object.assign(fence, { largeColumns: readNumbers(reader) });
    else if (request.kind === 'lock') Object.assign(request, { isRestoring: reader.bool() });
    return request;
  },
};

function fenceOfRead(request: RangeRequest): TableFence | undefined {
  const isRead = request.kind === 'get' || request.kind === 'scan' || request.kind === 'lock';
  return isRead ? request.fences[0] : undefined;
}

/** Adds a range's id and generation to a request. It is several times faster than an object spread. */
export const routed: (request: Unrouted, route: Routed) => RangeRequest = REQUEST.copy;

const READ_REPLY = {
  closedBehind: POSITION,
  openedAt: optional(TS),
  waitedMs: retired(BOOL, false),
  hasWriters: BOOL,
};
const YES_VOTES = { prepared: { ts: TS, isPublished: BOOL }, committed: { ts: TS, result: VALUE } };

export const REPLY = union<RangeReply>(FIRST_TAG, {
  done: { hadWaiters: trailing(BOOL) },
  moved: { descriptors: plain() },
  notLeader: { leader: optional(NODE) },
  unavailable: { reason: TEXT, isBusy: BOOL },
  lost: {},
  schemaMismatch: { tableId: UINT, foundVersion: UINT },
  tooOld: {},
  values: { ...READ_REPLY, values: list(VALUE) },
  rows: { ...READ_REPLY, resume: optional(KEY), rows: ROWS },
  packed: { ...READ_REPLY, resume: optional(KEY), parts: list(PACKED_PART) },
  locked: {
    rows: list(record<LockedValue>({ value: VALUE, isGranted: BOOL, isChanged: BOOL })),
    grant: GRANT,
    newestTs: TS,
    hlc: TS,
    isRevalidated: BOOL,
    isGather: BOOL,
    hasWaited: BOOL,
    hasCollided: BOOL,
    hasOverlap: BOOL,
    hasNoLaterCommit: BOOL,
    changedKey: optional(KEY),
  },
  lockRefused: { reason: plain() },
  revalidated: { isUnchanged: BOOL, changedKey: optional(KEY) },
  ...YES_VOTES,
  early: { leader: NODE, index: UINT, term: UINT, reply: union<EarlyReply['reply']>(0, YES_VOTES) },
  aborted: {},
  refused: {
    reason: plain(),
    descriptors: plain(),
    changedKey: optional(KEY),
    isBlocked: BOOL,
    obstacle: optional(plain()),
    blockedBy: optional(ATTEMPT_ID),
    backdateTo: retired(optional(TS), undefined),
  },
  vote: { vote: plain(), ts: TS, spans: optional(SPANS) },
  blockers: { blockers: list(TXN_ID), all: optional(plain()) },
  readLease: { since: TS, until: TS, retryMs: FLOAT },
  described: {
    descriptor: plain(),
    neighbours: plain(),
    leader: optional(NODE),
    sizeBytes: FLOAT,
    isApplying: BOOL,
  },
  reserved: { isChanged: BOOL, hasWaited: BOOL, reached: trailing(SPAN) },
  sealed: {
    outcome: choice('granted', 'busy', 'changed'),
    changedKey: optional(KEY),
    grant: optional(GRANT),
    hasWaited: BOOL,
    counters: WRITES,
  },
});

export const TRACED_REPLY = record<TracedReply>({ report: plain(), reply: REPLY });
