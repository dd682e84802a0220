/**
 * Protects a transaction that runs again after a conflict, so that it finishes (TXN-43).
 *
 * It first reserves what the failed runs have read. From then on it reserves every other read before that joins the read
 * set, and moves the snapshot if the rows are newer. The earlier reads are reserved, so the snapshot can always move, and
 * the commit finds them unchanged. The commit still validates them, so a lost reservation only costs another run.
 *
 * A third run can follow a second, so a small second run spends no round trip on its further reads (access-plan.ts).
 */
import { must } from '../../../base/assert.ts';
import { isConstraintLockKey, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type {
  FailedRead,
  FailedRuns,
  Rerun,
  RerunSession,
  TxnReruns,
} from '../../../base/kv/reruns.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { allEnded } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { isExistenceCheck, isPoint, pointSpan } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, maxTimestamp } from '../../../base/timestamp.ts';
import type { FirmClaim } from '../../protocol/reservations.ts';
import type { AccessExecutor } from '../access/access-executor.ts';
import type { ReadSet } from '../reads/read-set.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import type { TxnFences } from '../txn-fences.ts';
import type { TxnContext } from '../txn.ts';
import type { ClaimingRun, ClaimingTxn } from './claim-sender.ts';
import { ClaimSender } from './claim-sender.ts';
import { commonKeyOf } from '../../protocol/reservations.ts';
import type { ClaimRule } from './firm-claims.ts';
import { EXACT_KEYS_MAX, FirmClaims, compacted } from './firm-claims.ts';
import { reservedRowsOf } from './reserved-rows.ts';

/** Follows a table's prefix in the key at which its third runs queue. It sorts before every index. */
const THIRD_RUNS_SUFFIX = '\x00\x01';
/** Validation might not catch up with the writes that pass the filters of a longer run (filter-catch-up.ts). */
const FILTERED_RUN_MAX_MS = 5000;

type ProtectedTxn = ClaimingTxn &
  TxnContext<'contention' | 'hlc' | 'writeRoom' | 'shortcuts'> & {
    readonly footprint: {
      readonly reads: Pick<ReadSet, 'spans' | 'count' | 'pastTables'>;
      readonly writes: { readonly isLarge: boolean };
      readonly presumed: object | undefined;
      readonly fences: Pick<TxnFences, 'planned'>;
    };
    readonly snapshot: Pick<TxnSnapshot, 'ts' | 'isPinned' | 'isHeld'>;
    readonly access: Pick<AccessExecutor, 'plan'>;
    holdsLock(key: Key): boolean;
    advanceSnapshot(target: Timestamp): Promise<unknown>;
  };

/** How a read goes with its reservation. */
interface ReadManner {
  /** Set if the read needs a round trip. It fetches the rows at the snapshot, and adds nothing to the read set. */
  readonly fetch?: (() => MaybePromise<unknown>) | undefined;
  /** True if the read is so long that a round trip costs less than the risk of another run. */
  readonly isLong?: boolean;
  readonly areLocked?: boolean;
}

interface ProtectedRun extends ClaimingRun {
  readonly failed: FailedRuns;
  /** False if another run can follow this one without breaking the promise. */
  readonly isLast: boolean;
  readonly claims: FirmClaims;
  /** True from the transaction's first copy on (TXN-48). Its claims then cover all that validation checks. */
  readonly isCopy?: boolean;
  /** True while an only run has just looked up the rows that it changes. Their locks are then enough. */
  isByKey?: boolean;
  /** True while the reads of the failed run are left to be reserved with the first read. */
  isPostponed?: boolean;
}

export class Protection implements TxnReruns {
  readonly sender: ClaimSender;
  readonly #sinceMs: number;
  readonly #txn: ProtectedTxn;
  #run: ProtectedRun | undefined;
  /** The snapshot when the reads of the failed runs were reserved. */
  #reservedAt: Timestamp | undefined;

  constructor(txn: ProtectedTxn) {
    this.#txn = txn;
    this.#sinceMs = txn.services.env.clock.monotonicMs();
    this.sender = new ClaimSender(txn);
  }

  get isActive(): boolean {
    return this.#run !== undefined;
  }

  /** Whether the run must take no risk in order to save a round trip. */
  get isCautious(): boolean {
    return this.#run !== undefined && (this.#run.isLast || this.isLarge);
  }

  /** A snapshot for a restart that has just reserved its reads. The replies have forwarded the clock past their writers. */
  get grantedTs(): Timestamp | undefined {
    const { ts } = this.#txn.snapshot;
    return ts !== undefined && ts === this.#reservedAt ? this.#clockAbove(ts) : undefined;
  }

  #clockAbove(ts: Timestamp): Timestamp {
    return maxTimestamp(ts, this.#txn.services.hlc.read());
  }

  end(): void {
    this.sender.reports.end();
    this.#run?.claims.close();
  }

  #newClaims(isOnlyRun: boolean): FirmClaims {
    this.#txn.checkActive();
    this.#run?.claims.close();
    return new FirmClaims(this.#txn.services.writeRoom.shared, isOnlyRun);
  }

  get isLarge(): boolean {
    const { reads, grants, writes } = this.#txn.footprint;
    const isMany = Math.max(reads.count, grants.locks.size) > EXACT_KEYS_MAX.value;
    return isMany || writes.isLarge || this.#run?.failed.isLarge === true;
  }

  failed(): FailedRuns {
    const { grants, fences } = this.#txn.footprint;
    const earlier = this.#run?.failed;
    const own = this.#ownReads();
    const writtenIds = new Set(earlier?.writtenIds);
    for (const { tableId } of fences.planned()) writtenIds.add(tableId);
    // A lock that has found a newer row is not among the reads.
    for (const key of grants.locks.keys()) {
      const tableId = isConstraintLockKey(key) ? undefined : tableIdOf(key);
      if (tableId === undefined || key === tableSpan(tableId).start) continue;
      writtenIds.add(tableId);
      own.push(pointRead(key));
    }
    const ageMs = this.#txn.services.env.clock.monotonicMs() - this.#sinceMs;
    return {
      reads: compacted(own.concat(earlier?.reads ?? [])),
      writtenIds: [...writtenIds],
      isLarge: this.isLarge,
      allowsFilters: this.#run?.rerun !== 'third' && ageMs < FILTERED_RUN_MAX_MS,
    };
  }

  #ownReads(): FailedRead[] {
    const { reads } = this.#txn.footprint;
    const own: FailedRead[] = [];
    for (const read of reads.spans()) {
      const filter = read.filter as Partial<ReadFilter> | undefined;
      if (!isExistenceCheck(read) && filter?.candidates === undefined)
        own.push({ start: read.start, end: read.end, rows: filter?.forReservation?.() });
    }
    return own;
  }

  get #mayOverlap(): boolean {
    return this.#txn.services.shortcuts['overlapped-claims'];
  }

  get #isOff(): boolean {
    const { contention } = this.#txn.services;
    const isOff = contention.isOff('reruns') || contention.isOff('admission');
    return isOff || isBroken('TXN-43');
  }

  protectOnlyRun(session: RerunSession, readsOtherRows: boolean): Promise<boolean> | undefined {
    // A second run may not have got all its reservations.
    const last = this.#run?.isLast === true ? this.#run : undefined;
    const needsMore = last === undefined || (last.isByKey === true && readsOtherRows);
    if (!needsMore || this.#isOff) return undefined;
    const { writtenIds } = this.failed();
    const failed = { reads: [], isLarge: false, ...this.#run?.failed, writtenIds };
    const claims = last?.claims ?? this.#newClaims(true);
    this.#run = {
      failed,
      rerun: 'second',
      session,
      claims,
      isLast: true,
      isByKey: !readsOtherRows,
    };
    const unlocked = this.#ownReads().filter(
      (read) => !isPoint(read) || !this.#txn.holdsLock(read.start),
    );
    return this.sender.send(
      claims.add(unlocked, this.#ruleOf),
      this.#run,
      this.#txn.snapshot.ts ?? TS_MAX,
    );
  }

  protectCopy(session: RerunSession): Promise<unknown> | undefined {
    if (this.#isOff || this.#run?.isCopy === true) return undefined;
    // Without written tables the claims are shared, so that copies do not wait for each other.
    const { failed = { reads: [], writtenIds: [], isLarge: false }, rerun = 'second' } =
      this.#run ?? {};
    const claims = this.#newClaims(false);
    this.#run = { failed, rerun, session, claims, isLast: true, isCopy: true };
    const wanted = claims.add(compacted(this.#ownReads()), this.#ruleOf);
    return this.sender.send(wanted, this.#run, TS_MAX);
  }

  async protect(failed: FailedRuns, wanted: Rerun, session: RerunSession): Promise<void> {
    if (this.#isOff) return;
    const rerun = this.#run?.rerun === 'third' ? 'third' : wanted;
    if (rerun === 'third') reached('rerun: a third run was protected');
    const isLast = rerun === 'third' || this.#run?.isLast === true;
    // The claims of the failed run are requested again, because one may have been lost.
    const isCopy = this.#run?.isCopy === true;
    this.#run = { failed, rerun, session, isLast, isCopy, claims: this.#newClaims(false) };
    // A run that presumes its checks begins with a read, whose round trip the claims can share. But a wait must precede
    // the time that the statement uses (TXN-41).
    this.#run.isPostponed =
      this.#mayOverlap &&
      this.#txn.footprint.presumed !== undefined &&
      this.#txn.snapshot.ts === undefined &&
      !this.isCautious &&
      !session.hasUsedTime;
    if (this.#run.isPostponed) return;
    const ofReads = this.#run.claims.add(failed.reads, this.#ruleOf);
    const queues = rerun === 'third' ? [this.#hotClaims(failed), this.#queueClaims(failed)] : [];
    await this.sender.sendAhead([...queues, ofReads], this.#run);
    const skipsGather = this.#mayOverlap && !this.sender.leadsAll(ofReads);
    this.#reservedAt = skipsGather ? this.#txn.snapshot.ts : undefined;
  }

  /** A rerun that reserved hot rows before it entered their queue would form a cycle with the block at its head. */
  #hotClaims({ reads }: FailedRuns): FirmClaim[] {
    const { hotRows } = this.#txn.services.contention;
    for (const { start } of reads) {
      const tableId = must(tableIdOf(start));
      const queueId = hotRows.queueOf(tableId);
      if (queueId === undefined || !(hotRows.isCrowded(tableId) || hotRows.isHot(tableId, start)))
        continue;
      const rule = this.#ruleOf(queueId);
      if (rule === undefined || rule.policyRole !== undefined) continue;
      const key = commonKeyOf(queueId);
      return [{ mode: 'exclusive', span: pointSpan(key), keys: [key], filter: undefined }];
    }
    return [];
  }

  /** Two third runs in one cycle cannot both win, so those that use a table run one after the other if one writes it. */
  #queueClaims({ reads, readIds = [], writtenIds }: FailedRuns): FirmClaim[] {
    const tableIds = new Set(
      reads.map(({ start }) => must(tableIdOf(start))).concat(readIds, writtenIds),
    );
    return [...tableIds]
      .sort((a, b) => a - b)
      .flatMap((tableId) => {
        const rule = this.#ruleOf(tableId);
        if (rule === undefined || rule.policyRole !== undefined) return [];
        const key = (tableSpan(tableId).start + THIRD_RUNS_SUFFIX) as Key;
        return { mode: rule.mode, span: pointSpan(key), keys: [key], filter: undefined };
      });
  }

  readonly #ruleOf = (tableId: number): ClaimRule | undefined => {
    const { failed, rerun, session, isCopy } = must(this.#run);
    if (this.#txn.footprint.reads.pastTables?.has(tableId) === true) return undefined;
    const right = session.rightOf(tableId);
    const isStrict = rerun === 'third' || isCopy === true;
    const mayFilter =
      rerun !== 'third' || (failed.allowsFilters === true && right?.policyRole === undefined);
    return (
      right && {
        mode: failed.writtenIds.includes(tableId) ? 'exclusive' : 'shared',
        policyRole: right.policyRole,
        usesFilters: mayFilter && !failed.isLarge,
        isStrict,
      }
    );
  };

  /** Returns a promise if the keys must be reserved before they are read. The snapshot may then move. */
  beforeGet(
    keys: readonly Key[],
    filter?: ReadFilter,
    manner: ReadManner = {},
  ): Promise<void> | undefined {
    if (this.#run === undefined || filter?.candidates !== undefined) return undefined;
    if (this.#run.isByKey === true) return undefined;
    const rows = filter?.forReservation();
    return this.#reserve(
      this.#visibleRows(filter) ?? keys.map((key) => pointRead(key, rows)),
      manner,
    );
  }

  beforeScan(
    { start, end }: Span,
    filter: ReadFilter | undefined,
    manner: ReadManner,
  ): Promise<void> | undefined {
    if (this.#run === undefined || filter?.candidates !== undefined || start >= end)
      return undefined;
    this.#run.isByKey = false;
    return this.#reserve(
      this.#visibleRows(filter) ?? [{ start, end, rows: filter?.forReservation() }],
      manner,
    );
  }

  /**
   * Under row security, neither index entries nor a span around many rows may be reserved. A scan through an index then
   * reserves its predicate read, to which validation falls back (TXN-20).
   */
  #visibleRows(filter: ReadFilter | undefined): FailedRead[] | undefined {
    if (filter?.predicateRead === undefined) return undefined;
    const { start, end, filter: whole } = filter.predicateRead;
    const rule = this.#ruleOf(must(tableIdOf(start)));
    if (rule?.policyRole === undefined || rule.usesFilters) return undefined;
    return reservedRowsOf(whole, rule.policyRole) && [{ start, end, rows: whole.forReservation() }];
  }

  /** A second run relies on the locks, unless they are many. A third cannot, because a lock can end before its read. */
  beforeLock(keys: readonly Key[], alsoRead: readonly Key[] = []): Promise<void> | undefined {
    if (this.#run === undefined) return undefined;
    return (
      this.beforeGet(alsoRead) ??
      this.#reserve(
        keys.map((key) => pointRead(key)),
        { areLocked: this.#run.rerun === 'second', isLong: true },
      )
    );
  }

  #reserve(
    reads: readonly FailedRead[],
    { fetch, isLong, areLocked }: ReadManner,
  ): Promise<void> | undefined {
    const run = must(this.#run);
    const { access, snapshot } = this.#txn;
    const isAhead = run.isPostponed === true && areLocked !== true;
    if (isAhead) run.isPostponed = false;
    const missing = run.claims.add(
      isAhead ? compacted(reads.concat(run.failed.reads)) : reads,
      this.#ruleOf,
      areLocked,
    );
    if (missing.length === 0) return undefined;
    const claim = {
      kind: 'claim',
      isLed: this.sender.leadsAll(missing),
      hasRemoteRead: fetch !== undefined && !snapshot.isHeld,
      isOptional: !this.isCautious && isLong !== true && !isAhead,
      mayOverlap: this.#mayOverlap,
    } as const;
    const { reserves } = access.plan(claim, undefined);
    if (reserves !== 'without waiting')
      return this.#awaitGrant(missing, reserves === 'beside the read' ? fetch : undefined, isAhead);
    this.sender.cast(missing, run);
    return undefined;
  }

  async #awaitGrant(
    claims: readonly FirmClaim[],
    fetch: ReadManner['fetch'],
    isAhead: boolean,
  ): Promise<void> {
    const { snapshot, services, waitCount } = this.#txn;
    const run = must(this.#run);
    const isFirst = snapshot.ts === undefined;
    const readTs = snapshot.ts ?? services.hlc.read();
    const [isChanged] = await allEnded([
      isAhead
        ? this.sender.sendAhead([claims], run, readTs)
        : this.sender.send(claims, run, readTs),
      new Promise((resolve) => resolve(fetch?.())),
    ]);
    const { ts, isPinned } = snapshot;
    if (ts === undefined || isPinned) return;
    const isOld = ts < readTs || (isFirst && this.#txn.waitCount > waitCount);
    // If the snapshot cannot move, the read is still correct, and a transaction that writes nothing still commits.
    if (isChanged || isOld) await this.#txn.advanceSnapshot(this.#clockAbove(ts));
  }
}

function pointRead(key: Key, rows?: FailedRead['rows']): FailedRead {
  const { start, end } = pointSpan(key);
  return { start, end, rows };
}
