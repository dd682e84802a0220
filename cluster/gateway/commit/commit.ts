/**
 * The commit loop. It makes attempts (attempt.ts) until one commits, or a refusal has no remedy. A refused attempt can
 * never commit, and each new one is validated in full under a new id (TXN-11), so every remedy is safe.
 *
 *   refusal                                        remedy
 *   a range has split or merged                    repeat, with the new ranges
 *   an older prepare record has read a key         wait for it, and repeat with the same age (TXN-14)
 *   a large commit covers a key                    the same
 *   a large commit was aborted without a conflict  repeat, which is cheaper than running the statements again
 *   the proof of an advisory lock is missing       read it, and repeat if it exists (ADVISORY-4)
 *   a written key is reserved                      repeat when the holder has ended (TXN-22)
 *   a read of a written key is sealed              the same (TXN-63)
 *   a read lease has ended                         ask all ranges for their votes (TXN-38)
 *   an assumption may be wrong                     confirm it (assumptions.ts)
 *   a table is locked                              wait in its queue, and repeat (TXN-49)
 *   an index entry has changed                     validate the scan's predicate read instead (TXN-20)
 *
 * Every wait for another transaction goes through `waitInCommit`, so that it delays no unrelated one (TXN-53).
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { type AttemptId, attemptTime } from '../../../base/ids.ts';
import type { KvError } from '../../../base/kv/kv-errors.ts';
import { BlockedCommit } from '../../../base/kv/kv-errors.ts';
import { isPromise, type MaybePromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Timestamp, addMs } from '../../../base/timestamp.ts';
import { tryPredicateReads } from '../reads/revalidation.ts';
import { holderOf } from '../locks/advisory-lock-holder.ts';
import type { TableLocks } from '../locks/table-locks.ts';
import { attemptCommit } from './attempt.ts';
import type { AttemptPlan } from './participants.ts';
import type { Refusal } from './vote.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { RevalidatingTxn } from '../reads/revalidation.ts';
import type { AttemptingTxn } from './attempt.ts';
import type { TxnReservations } from '../reservations/txn-reservations.ts';
import { sessionWait } from '../../../base/waits.ts';
import { threshold } from '../../../base/thresholds.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';

type Txn = {
  readonly footprint: Pick<
    Footprint,
    'assumptions' | 'presumed' | 'unconfirmed' | 'unwrittenLocks'
  >;
  readonly reservations: Pick<TxnReservations, 'waitToWrite'>;
  readonly tableLocks: Pick<TableLocks, 'waitAtCommit'>;
  readonly hasSeals: boolean;
  readonly sealLosses: number;
  readonly isSealedCommit: boolean;
  clearCommit(): Promise<void>;
  waitInCommit(wait: () => Promise<unknown>): Promise<void>;
} & TxnContext<'ids' | 'hlc' | 'version'> &
  AttemptingTxn &
  RevalidatingTxn;

const TRANSIENT = new Set<Refusal['reason']>(['moved', 'lookup', 'blocked']);
/** The limit for each reason. */
const REPEATS_MAX = 40;
/** A large commit sends all its writes again. */
const LARGE_REPEATS_MAX = 10;
/** An older attempt is repeated with a new age, so that it stays above the outcome horizon (TXN-12). */
const KEPT_AGE_MAX_MS = 10_000;
/**
 * `STAGING_PART_MS` is the time allowed for staging one part. At that rate, `PARTS_WITHIN_HORIZON` parts take half of
 * the 60 s outcome horizon. An attempt with more parts gets an id dated in the future (TXN-12).
 */
const STAGING_PART_MS = 250;
const PARTS_WITHIN_HORIZON = threshold('commit.PARTS_WITHIN_HORIZON', 120, 8);

/** What the refused attempts mean for the next one. */
interface History {
  readonly refusals: Refusal['reason'][];
  mayUseLeases: boolean;
  /** The transaction's `sealLosses` when it last waited for the seals of others. A loss voids that wait. */
  clearedAt: number | undefined;
  /** An attempt whose age the next one keeps. */
  blocked: AttemptId | undefined;
}

/** It is never modified. */
const NO_HISTORY: History = {
  refusals: [],
  mayUseLeases: true,
  clearedAt: undefined,
  blocked: undefined,
};

/** Resolves to the commit timestamp. Throws `conflict`, `ambiguous`, `unavailable` or `overloaded`. */
export async function commitWrites(txn: Txn): Promise<Timestamp> {
  const { footprint, services } = txn;
  const ignoresSeals =
    (txn.options.passesSeals ?? txn.options.skipsRowLocks) === true &&
    services.version.current >= SAFE_DEFAULTS_VERSION;
  for (let history = NO_HISTORY; ;) {
    // A leader knows only the spans of a large commit's parts, and they may cover more than its seals do.
    if (footprint.writes.isLarge && txn.hasSeals && history.clearedAt !== txn.sealLosses)
      await waitForSeals(txn, (history = { ...history, refusals: [...history.refusals] }));
    if (footprint.presumed !== undefined) await footprint.presumed.beforeAttempt();
    const confirming = footprint.unconfirmed?.beforeAttempt(services.router, footprint.writes);
    if (confirming !== undefined) await confirming;
    const locks = footprint.unwrittenLocks();
    const lockedKeys = isPromise(locks) ? await locks : locks;
    const { blocked, mayUseLeases } = history;
    const attemptId = blocked === undefined ? newAttemptId(txn) : services.ids.sameAgeAs(blocked);
    const passesSeals = history.clearedAt === txn.sealLosses || ignoresSeals;
    const plan = { attemptId, lockedKeys, mayUseLeases, passesSeals };
    const result = await admit(txn, plan);
    if (typeof result === 'number') return result;
    if (history === NO_HISTORY) history = { ...history, refusals: [] };
    await applyRemedy(txn, history, plan, result);
  }
}

/** Prepares the next attempt, or throws the client's error. */
async function applyRemedy(
  txn: Txn,
  history: History,
  { attemptId }: AttemptPlan,
  refusal: Refusal,
): Promise<void> {
  const { footprint, services } = txn;
  const { isLarge } = footprint.writes;
  const { refusals } = history;
  const { reason } = refusal;
  const repeats = refusals.filter((each) => each === reason).length;
  refusals.push(reason);
  const mayRepeat = repeats < (isLarge && reason !== 'lookup' ? LARGE_REPEATS_MAX : REPEATS_MAX);
  const isTransient = TRANSIENT.has(reason) || (reason === 'aborted' && isLarge);
  const holder = holderOf(txn.options.group);
  const suspect = footprint.assumptions.find((each) => each.mayHaveCaused(refusal));
  history.blocked = reason === 'blocked' && !isLarge ? attemptId : undefined;

  // The prepare records of the refused attempt would block the next one, and the locks that confirm an assumption.
  if (holder?.hasProof(refusal.key) === true && mayRepeat) {
    await txn.aborting;
    // The leader may not have applied a new proof yet, or its deletion may have been aborted.
    const lost = await holder.verify();
    if (lost !== undefined) throw lost;
  } else if (isTransient && mayRepeat) {
    if (reason === 'moved') reached('commit: regrouped after a split');
    await txn.aborting;
    if (reason === 'blocked') await waitForBlocker(txn, refusal, repeats);
    if (addMs(attemptTime(attemptId), KEPT_AGE_MAX_MS) < services.hlc.read())
      history.blocked = undefined;
  } else if (reason === 'reserved') {
    await txn.aborting;
    await txn.waitInCommit(() =>
      txn.reservations.waitToWrite(must(refusal.key), isLarge, txn.isSealedCommit),
    );
  } else if (reason === 'sealed') {
    reached('commit: waited for a seal');
    await txn.aborting;
    await waitForSeals(txn, history);
  } else if (reason === 'lease') {
    reached('read lease: ended before the commit');
    await txn.aborting;
    history.mayUseLeases = false;
  } else if (suspect !== undefined) {
    await txn.aborting;
    await txn.waitInCommit(() => suspect.confirm(refusal));
  } else if (reason === 'tableLock') {
    await txn.aborting;
    await txn.waitInCommit(() => txn.tableLocks.waitAtCommit(must(refusal.key)));
  } else if (!mayRepeat || !(await tryPredicateReads(txn, refusal.key)))
    throw errorOf(txn, refusal);
}

function waitForSeals(txn: Txn, history: History): Promise<void> {
  return txn.waitInCommit(async () => {
    await txn.clearCommit();
    history.clearedAt = txn.sealLosses;
  });
}

/** The blocker is committing, so its own waits for this transaction are brief, and no cycle can last. */
async function waitForBlocker(txn: Txn, refusal: Refusal, repeats: number): Promise<void> {
  const { env, router } = txn.services;
  const { range, blockedBy } = refusal;
  const mayAsk = range !== undefined && blockedBy !== undefined;
  // A small blocker is usually gone by the time that the refused attempt has been removed.
  if (!mayAsk || (repeats === 0 && !txn.footprint.writes.isLarge))
    await sessionWait(txn.cancellation, 'retry wait', env.scheduler.sleep(repeats));
  else
    await txn.waitInCommit(async () =>
      router.send(range, { kind: 'awaitCommit', txnId: txn.txnId, blockedBy }, txn.sendOptions()),
    );
}

function newAttemptId({ footprint, services }: Txn): AttemptId {
  const parts = Math.floor(footprint.writes.sizeBytes / bulkSizes.partBytes.value);
  return services.ids.next(Math.max(0, parts - PARTS_WITHIN_HORIZON.value) * STAGING_PART_MS);
}

/** A bulk write waits for room in the window. The parts of a large transaction pass it one by one instead. */
function admit(txn: Txn, plan: AttemptPlan): MaybePromise<Timestamp | Refusal> {
  const { sizeBytes, isLarge } = txn.footprint.writes;
  if (sizeBytes < bulkSizes.writeBytesMin.value || isLarge) return attempt(txn, plan);
  return attemptInWindow(txn, plan, sizeBytes);
}

function attemptInWindow(txn: Txn, plan: AttemptPlan, bytes: number): Promise<Timestamp | Refusal> {
  return txn.services.bulkWindow.run(bytes, async () => attempt(txn, plan), txn.cancellation);
}

function attempt(txn: Txn, plan: AttemptPlan): MaybePromise<Timestamp | Refusal> {
  // The writes are gone once the client has disconnected.
  txn.checkActive();
  // TXN-46: the views find the session of a commit that waits or blocks through the census.
  txn.footprint.grants.enterCensus();
  return attemptCommit(txn, plan);
}

function errorOf({ footprint }: Txn, { error, key, obstacle }: Refusal): KvError {
  if (error !== undefined) return error;
  const conflict = footprint.reads.conflictAt(key);
  return obstacle === undefined ? conflict : new BlockedCommit(obstacle, conflict);
}
