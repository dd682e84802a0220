/**
 * The advisory locks of one session.
 *
 * Each lock name is backed by one cluster-wide lock (`KvAdvisoryLock`), which is held in the strongest mode that the
 * session needs. Locks are reentrant: this class counts acquisitions per mode and per scope (session or transaction),
 * so taking a lock again only increments a counter.
 *
 * Transaction-level locks are listed in order of acquisition, so a savepoint only has to record the length of the list.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Idleness } from '../../../base/idleness.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { AdvisoryLockStrength, KvAdvisoryLock } from '../../../base/kv/kv-advisory-lock.ts';
import type { LockGroup } from '../../../base/lock-group.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { EvaluationWait, evaluationRecord } from '../../exec/evaluation-wait.ts';
import type { AdvisoryHooks, AdvisoryLock } from '../../functions/session-hooks.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import { LONG_NAMES } from '../../../base/kv/kv-advisory-lock.ts';
import type { SessionOptions } from '../session-api.ts';
import type { Settings } from '../settings/settings.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { endIdleBlocker } from '../conflicts/idle-blocker.ts';

type Scope = 'session' | 'transaction';

interface Held {
  readonly hold: KvAdvisoryLock;
  /** The mode in which the cluster-wide lock is held. Undefined until it has been acquired. */
  strength: AdvisoryLockStrength | undefined;
  /** True if a lone statement has taken it for its transaction. The node may then keep it (ADVISORY-6). */
  isOfLoneStatement: boolean;
  readonly counts: Readonly<Record<Scope, Record<AdvisoryLockStrength, number>>>;
}

interface Taken {
  readonly name: string;
  readonly strength: AdvisoryLockStrength;
}

interface LockingSession {
  readonly shared: Pick<SharedState, 'kv' | 'catalogCache'>;
  readonly options: SessionOptions;
  readonly settings: Settings;
  readonly signal: AbortSignal;
  readonly idleness: Idleness;
  readonly turn: { end(): void; takeOfRole(): Promise<void> | undefined };
  readonly runner: { readonly isRunning: boolean } | undefined;
  readonly statement: { readonly isLone: boolean } | undefined;
  readonly block:
    | {
        hasNewAdvisoryLock: boolean;
        hasRetakenLock: boolean;
        readonly hasOpenedChange: boolean;
        readonly txn: Pick<
          SessionTxn,
          | 'snapshotTs'
          | 'confirmLocks'
          | 'tryPassLocks'
          | 'hasSkippedWait'
          | 'hasUsedTables'
          | 'hasWrites'
        >;
      }
    | undefined;
  warn(sqlState: SqlState, message: string): void;
}

const MODES: Readonly<Record<AdvisoryLockStrength, string>> = {
  share: 'ShareLock',
  update: 'ExclusiveLock',
};

export class AdvisoryLocks implements AdvisoryHooks {
  readonly group: LockGroup;
  readonly #ctx: LockingSession;
  /** True while the session holds a lock. */
  isInUse = false;
  readonly #held = new Map<string, Held>();
  readonly #transactionLocks: Taken[] = [];
  /** Session-level locks taken by the running statement. They are released if the statement restarts. */
  #statementLocks: Taken[] = [];
  /** The result of the action that an evaluation waited for, kept until the evaluation runs again. */
  #answer: { readonly action: string; readonly result: boolean } | undefined;
  #pendingReleases: Promise<unknown> | undefined;

  constructor(ctx: LockingSession) {
    this.#ctx = ctx;
    this.group = {
      isWaitingForTurn: false,
      hasAdvisoryLocks: false,
      hasSessionLocks: () =>
        [...this.#held.values()].some(
          ({ counts: { session } }) => session.share + session.update > 0,
        ),
      idleness: ctx.idleness,
      processId: ctx.options.processId,
      idleBlockerTimeoutMs: () => ctx.settings.parsed.idleBlockerTimeoutMs,
      endIdleBlocker: (waiter) => endIdleBlocker(ctx, waiter),
    };
  }

  /** Returns the name and mode of each lock that the session holds. */
  *held(): Iterable<readonly [string, AdvisoryLockStrength]> {
    for (const [name, { strength }] of this.#held)
      if (strength !== undefined) yield [name, strength];
  }

  /** Resets the per-statement state when a statement starts or restarts. */
  beginStatement(): void {
    this.#answer = undefined;
    if (this.#statementLocks.length > 0) this.#statementLocks = [];
  }

  /** Releases the session-level locks that a statement took, before the statement restarts. */
  undoStatement(): void {
    const undone = this.#statementLocks;
    this.#statementLocks = [];
    for (const { name, strength } of undone) this.#drop(name, strength, 'session');
  }

  // -- called by the SQL functions ----------------------------------------------------------------------------

  lock(name: string, lock: AdvisoryLock): boolean {
    const strength = lock.isShared ? 'share' : 'update';
    const scope = lock.isOfTransaction ? 'transaction' : 'session';
    return this.#once(`lock ${scope} ${strength} ${name}`, {
      now: () => {
        const held = this.#held.get(name)?.strength;
        if (held === undefined || (held === 'share' && strength === 'update')) return undefined;
        this.#count(name, strength, scope);
        return true;
      },
      later: () => this.#acquire({ name, strength }, scope, lock.isTry),
    });
  }

  unlock(name: string, isShared: boolean): boolean {
    const strength = isShared ? 'share' : 'update';
    return this.#once(`unlock ${strength} ${name}`, {
      now: () => {
        if ((this.#held.get(name)?.counts.session[strength] ?? 0) > 0) return undefined;
        const message = `you don't own a lock of type ${MODES[strength]}`;
        this.#ctx.warn(SQLSTATE.WARNING, message);
        return false;
      },
      later: () => this.#release(() => this.#drop(name, strength, 'session')),
    });
  }

  unlockAll(): void {
    this.#once('unlock all', {
      now: () => (this.isInUse ? undefined : true),
      later: () => this.#release(() => this.releaseSessionLocks()),
    });
  }

  /**
   * Performs an action exactly once per evaluation, even if the evaluation is repeated. `now` tries it synchronously,
   * and returns undefined if it has to wait. In that case `later` performs it.
   */
  #once(
    action: string,
    { now, later }: { now: () => boolean | undefined; later: () => Steps<boolean> },
  ): boolean {
    const record = evaluationRecord();
    const known = record?.replay(action);
    if (known !== undefined) return known === 1n;
    const answer = this.#answer;
    this.#answer = undefined;
    const result = answer?.action === action ? answer.result : now();
    if (result === undefined) {
      throw new EvaluationWait(() => this.#answerLater(action, later));
    }
    record?.add(action, result ? 1n : 0n);
    return result;
  }

  *#answerLater(action: string, later: () => Steps<boolean>): Steps<void> {
    this.#answer = { action, result: yield* later() };
  }

  // -- releasing locks ----------------------------------------------------------------------------------------

  /** The number of transaction-level acquisitions so far, which serves as a mark for `releaseSince`. */
  get count(): number {
    return this.#transactionLocks.length;
  }

  /** Releases the transaction-level locks taken since the mark `count`. */
  releaseSince(count: number): void {
    if (count >= this.#transactionLocks.length) return;
    const ended = this.#transactionLocks.splice(count);
    for (const { name, strength } of ended) this.#drop(name, strength, 'transaction');
  }

  /** Releases the first `count` transaction-level acquisitions, after a replay has made its own. */
  releaseFirst(count: number): void {
    const ended = this.#transactionLocks.splice(0, count);
    for (const { name, strength } of ended) this.#drop(name, strength, 'transaction');
  }

  releaseSessionLocks(): void {
    for (const [name, { counts }] of [...this.#held]) {
      counts.session.share = 0;
      counts.session.update = 0;
      this.#releaseOrDowngrade(name);
    }
  }

  /**
   * Returns a promise that resolves when all pending releases have taken effect in the cluster, or undefined if none is
   * pending.
   */
  whenReleased(): Promise<unknown> | undefined {
    return this.#pendingReleases;
  }

  /** ADVISORY-4: a commit cannot verify a lock that its transaction has released after writing under it. */
  *#release(drop: () => void): Steps<boolean> {
    const { block, shared } = this.#ctx;
    if (block !== undefined && (block.hasOpenedChange || block.txn.hasWrites)) {
      const lost = yield* wait(shared.kv.verifyAdvisoryLocks(this.group));
      if (lost !== undefined) throw lost;
    }
    drop();
    yield* wait(this.#pendingReleases);
    return true;
  }

  // -- cluster-wide locks -------------------------------------------------------------------------------------

  *#acquire(taken: Taken, scope: Scope, isTry: boolean): Steps<boolean> {
    const ctx = this.#ctx;
    // The lock's owner may need further turns before it unlocks.
    if (scope === 'session' && ctx.block?.txn.hasUsedTables === false) ctx.turn.end();
    // Blocks take their turn before such a lock, so a statement that may go on to write must use the same order.
    if (scope === 'transaction' && (!isTry || ctx.runner?.isRunning === true))
      yield* wait(ctx.turn.takeOfRole());
    // Wait for pending releases first. Otherwise the request could conflict with a lock that this session has just
    // released.
    yield* wait(this.#pendingReleases);
    const { name, strength } = taken;
    const isLone = scope === 'transaction' && ctx.statement?.isLone === true;
    if (isLone && this.#tryRetake(taken)) return true;
    yield* wait(ctx.block?.txn.confirmLocks());
    const held = this.#held.get(name) ?? this.#add(name);
    const timeoutMs = ctx.settings.config.lockTimeoutMs;
    const how = { wait: isTry ? 'nowait' : 'block', timeoutMs, signal: ctx.signal } as const;
    try {
      yield* wait(held.hold.acquire(strength, how));
      held.strength = strength;
      held.isOfLoneStatement = isLone;
      if (ctx.block?.txn.snapshotTs !== undefined) ctx.block.hasNewAdvisoryLock = true;
    } catch (error) {
      this.#releaseOrDowngrade(name);
      if (isTry && error instanceof KvError && error.code === 'lock_not_available') return false;
      throw error;
    }
    this.#count(name, strength, scope);
    return true;
  }

  /** ADVISORY-6: takes a lock that the node has kept. The snapshot stays if it has all commits of earlier holders. */
  #tryRetake({ name, strength }: Taken): boolean {
    const { block } = this.#ctx;
    if (block === undefined || this.#held.has(name) || !block.txn.tryPassLocks()) return false;
    const hold = this.#lockOf(name);
    const releasedTs = hold.retake(strength, () => block.txn.hasSkippedWait);
    if (releasedTs === undefined) return false;
    Object.assign(this.#add(name, hold), { strength, isOfLoneStatement: true });
    block.hasRetakenLock = true;
    if (releasedTs > (block.txn.snapshotTs ?? releasedTs)) block.hasNewAdvisoryLock = true;
    this.#count(name, strength, 'transaction');
    return true;
  }

  #lockOf(name: string): KvAdvisoryLock {
    const { options, shared } = this.#ctx;
    return shared.kv.advisoryLock(nameIn(shared.catalogCache.database, name), {
      group: this.group,
      processId: options.processId,
      onLost: () => options.onFatal(partitionedError()),
    });
  }

  #add(name: string, hold = this.#lockOf(name)): Held {
    const none = (): Record<AdvisoryLockStrength, number> => ({ share: 0, update: 0 });
    const counts = { session: none(), transaction: none() };
    const held = { hold, strength: undefined, isOfLoneStatement: false, counts };
    this.#held.set(name, held);
    this.isInUse = true;
    this.group.hasAdvisoryLocks = true;
    return held;
  }

  #count(name: string, strength: AdvisoryLockStrength, scope: Scope): void {
    const counts = this.#held.get(name)?.counts[scope];
    if (counts !== undefined) counts[strength]++;
    (scope === 'transaction' ? this.#transactionLocks : this.#statementLocks).push({
      name,
      strength,
    });
  }

  #drop(name: string, strength: AdvisoryLockStrength, scope: Scope): void {
    const counts = this.#held.get(name)?.counts[scope];
    if (counts === undefined || counts[strength] === 0) return;
    counts[strength]--;
    this.#releaseOrDowngrade(name);
  }

  /** Releases or downgrades the cluster-wide lock if the remaining counts no longer need its current mode. */
  #releaseOrDowngrade(name: string): void {
    const held = this.#held.get(name);
    if (held === undefined) return;
    const { session, transaction } = held.counts;
    if (session.update + transaction.update > 0) return;
    if (session.share + transaction.share === 0) {
      this.#held.delete(name);
      this.isInUse = this.#held.size > 0;
      this.group.hasAdvisoryLocks = this.isInUse;
      this.#trackRelease(held.hold.release(held.isOfLoneStatement));
    } else if (held.strength === 'update') {
      held.strength = 'share';
      this.#trackRelease(held.hold.downgrade());
    }
  }

  #trackRelease(ended: Promise<void>): void {
    const all = Promise.allSettled([this.#pendingReleases, ended]).then(() => {
      if (this.#pendingReleases === all) this.#pendingReleases = undefined;
    });
    this.#pendingReleases = all;
  }
}

function partitionedError(): SqlError {
  return new SqlError(
    SQLSTATE.ADMIN_SHUTDOWN,
    'terminating connection because the node lost contact with the cluster and cannot guarantee its advisory locks',
    { severity: 'FATAL', hint: 'Connect to another node and acquire the locks again.' },
  );
}

/** Returns the cluster-wide name of a lock. Outside the first database, the database's OID is appended to the name. */
export function nameIn(database: number, name: string): string {
  if (database === FIRST_DATABASE) return name;
  const bytes = Buffer.concat([Buffer.from(name, 'latin1'), Buffer.alloc(4)]);
  bytes.writeUInt8(LONG_NAMES + name.charCodeAt(0), 0);
  bytes.writeUInt32BE(database, name.length);
  return bytes.toString('latin1');
}
