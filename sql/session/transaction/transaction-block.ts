/**
 * A transaction block: one transaction of a session, with its `KvTxn`, its savepoints and its view of the catalog. An
 * explicit block runs from BEGIN to COMMIT or ROLLBACK. An implicit block covers one autocommit statement or one
 * multi-statement message. A block belongs to one session and runs one statement at a time.
 *
 * A failed block keeps its `KvTxn` if it has a savepoint to roll back to, whatever the error was. This is safe because
 * COMMIT still detects changes to the data that the block has read.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { SessionTxn, StateBeforeReplay } from '../../../base/kv/kv-txn.ts';
import type { TransactionName } from '../../coord/outcomes/outcome-rows.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { DeferredPorts } from '../../exec/constraints/deferred-constraints.ts';
import { DeferredConstraints } from '../../exec/constraints/deferred-constraints.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { AdvisoryLocks } from './advisory-locks.ts';
import type { BlockLog } from '../conflicts/block-log.ts';
import type { BlockStatementFacts } from '../conflicts/statement-facts.ts';
import type { Notifications } from '../state/notifications.ts';
import type { SessionPortals } from '../state/session-portals.ts';
import type {
  ReportedTransaction,
  ExportedSnapshot,
  TableLock,
} from '../../activity/known-session.ts';
import type { Settings, SettingsMark } from '../settings/settings.ts';
import { TransactionChanges } from '../../statistics/change-counts.ts';
import type { TransactionModes } from '../../parser/ast/ast-statement.ts';
import type { TemporaryStore } from '../../catalog/temporary/temporary-store.ts';
import type { FencingTokens } from '../../coord/fencing/fencing-tokens.ts';
import { TemporaryTxn } from './temporary-txn.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import { bytesSince } from '../settings/settings.ts';
import type { BlockMark, BlockStart, SavepointRecord } from './block-marks.ts';
import type { OpenObjects } from '../large-objects/open-objects.ts';
import type { CopyState } from '../conflicts/copy-state.ts';
import { DrawOrder } from '../conflicts/draw-order.ts';
import type { Moment } from '../state/message-time.ts';
import type { RoutineVersion } from '../routines/routine-fences.ts';
import type { BlockVersions } from '../versions/block-versions.ts';

const SAVEPOINTS_MAX = 10000;
const SAVEPOINT_BYTES = 512;
const NO_LOCKS: readonly TableLock[] = [];
const NO_SAVEPOINTS: readonly SavepointRecord[] = [];

interface BlockSession {
  readonly advisory: AdvisoryLocks;
  readonly portals: SessionPortals;
  readonly notifications: Notifications;
  readonly keptMemory: SessionMemory;
  readonly deferredPorts: DeferredPorts;
}

export class TransactionBlock {
  /** True if BEGIN started the block. False for a multi-statement message or an autocommit statement. */
  isExplicit: boolean;
  isReadOnly: boolean;
  isFailed = false;
  /** Set by `abort`. Every later statement except ROLLBACK fails with this error, including COMMIT. */
  abortedBy: SqlError | undefined;
  /**
   * True while only statements that read no data have run, such as BEGIN, SET, SHOW and SAVEPOINT. Such a block can be
   * restarted without the client noticing.
   */
  isFresh = true;
  /** Work after the commit, by table OID. ROLLBACK TO keeps it, so each task must check that it is still needed. */
  afterCommit: Map<number, () => Steps<void>> | undefined;
  /** When the block began, in Unix milliseconds. */
  readonly startMs: number;
  readonly drawOrder: DrawOrder;
  /** True if the block has acquired an advisory lock since it last tried to advance its snapshot. */
  hasNewAdvisoryLock = false;
  /** True if it has taken an advisory lock that its node had kept, without asking the other nodes (ADVISORY-6). */
  hasRetakenLock = false;
  /** True if such an advance has failed, until one succeeds. The snapshot may lack what the lock's previous holder has committed. */
  isBehindAdvisoryLock = false;
  /** The snapshot at which an advance has last failed. */
  stuckAt: Timestamp | undefined;
  /** True if it has since created an object without a table lock. Its next query advances the snapshot instead. */
  hasSkippedAdvance = false;
  /** The number of statements of routines that have used a table, or were neither queries nor row changes. */
  routineAccessCount = 0;
  /** True once an expression has read a value of this session or node, such as `currval` or a setting. */
  hasReadSession = false;
  /** The timestamp of a historical read (AS OF SYSTEM TIME). Undefined if the block reads current data. */
  readonly asOf: Timestamp | undefined;
  /** Do not keep this reference beyond one statement, because `useTemporary` replaces it. */
  txn: SessionTxn;
  readonly catalog: TxnCatalog;
  /** Changed rows per table, including changes that were rolled back to a savepoint. */
  changes: TransactionChanges;
  /** Set once the block fills a new table or a materialized view. */
  copies: CopyState | undefined;
  /** In the outermost block, the storage ids of the materialized views that it has read. */
  readViewIds: Set<number> | undefined;
  /** True once a plan that writes or locks rows of the cluster has started. */
  hasOpenedChange = false;
  /** True once it has asked its transaction to reserve all reads, as a rerun or an only run (TXN-43). */
  reservesAll = false;
  /** False if the block has asked for SERIALIZABLE. Its first query decides that. */
  usesSeals: boolean | undefined;
  /** True if its last statement has ended with a seal (TXN-63). */
  isSealed = false;
  /** Locks taken with LOCK TABLE. */
  tableLocks: readonly TableLock[] = NO_LOCKS;
  /** Undefined until the block calls `coord.fence`. */
  fencingTokens: FencingTokens | undefined;
  /** The block that commits `txn`. It differs from this one only in a nested session. */
  readonly outermost: TransactionBlock;
  /** Created in the outermost block when it first uses its id, its snapshot or the `xmin` of its rows. */
  versions: BlockVersions | undefined;
  /** Undefined until the block uses a large object descriptor. */
  openObjects: OpenObjects | undefined;
  /** True if the block has read that its database has no tables for large objects yet. */
  hasSeenNoLargeObjects = false;
  /** If set, a statement that would keep changes from a replication slot passes its error here, and succeeds. */
  onUnsentChanges: ((refusal: SqlError) => void) | undefined;
  /** Set by `coord.name_transaction()`. Neither a rollback to a savepoint nor a replay removes it. */
  name: TransactionName | undefined;
  /** The last result of `coord.revision()`. Once there is one, the block's reads take no reservations. */
  revision: Timestamp | undefined;
  /** The snapshot that other transactions can import until this one ends. */
  exported: ExportedSnapshot | undefined;
  /** IDs of the routines whose cached version has been confirmed as the newest during this block. */
  routinesInForce: Set<number> | undefined;
  /** Those of them that a lone statement has begun before that check. */
  uncheckedRoutines: RoutineVersion[] | undefined;
  /** The transaction modes inherited through COMMIT AND CHAIN or ROLLBACK AND CHAIN. */
  chainedModes: TransactionModes | undefined;
  /**
   * A helper block in which row security policies read current data while this block does historical reads. See
   * `SessionContext.presentBlock`.
   */
  present: TransactionBlock | undefined;
  /** The last result of `SessionContext.pastBlock`. */
  past: TransactionBlock | undefined;
  /** True if this is the helper block `past` of another block. */
  filtersPast = false;
  /** The statements that a replay would run. Undefined before the first query, or if the block is not recorded. */
  log: BlockLog | undefined;
  /** Describes the block's last data statement, which is the context of the next one. */
  lastFacts: BlockStatementFacts | undefined;
  /** The total length of the long messages that the block's `BlockStatement`s keep. */
  keptTextLength = 0;
  /** The cluster transaction inside `txn`, without the session's temporary objects. */
  readonly #clusterTxn: SessionTxn;
  #deferred: DeferredConstraints | undefined;
  /** The settings that ROLLBACK restores. */
  readonly settingsAtBegin: SettingsMark;
  readonly #session: BlockSession;
  readonly #portalsAtBegin: number;
  #savepoints: SavepointRecord[] = [];

  constructor(
    session: BlockSession,
    parts: Pick<
      TransactionBlock,
      'txn' | 'catalog' | 'settingsAtBegin' | 'isExplicit' | 'isReadOnly' | 'asOf'
    > & { readonly start: Moment; readonly within: TransactionBlock | undefined },
  ) {
    this.txn = this.#clusterTxn = parts.txn;
    this.outermost = parts.within?.outermost ?? this;
    this.catalog = parts.catalog;
    this.startMs = parts.start.ms;
    this.drawOrder = parts.within?.drawOrder ?? new DrawOrder(parts.start);
    this.changes = parts.within?.changes ?? new TransactionChanges();
    this.#session = session;
    this.#portalsAtBegin = session.portals.count;
    this.settingsAtBegin = parts.settingsAtBegin;
    this.isExplicit = parts.isExplicit;
    this.isReadOnly = parts.isReadOnly;
    this.asOf = parts.asOf;
  }

  /** Extends the transaction to cover the session's temporary objects. Call it before using or creating one. */
  useTemporary(store: TemporaryStore): void {
    if (this.txn instanceof TemporaryTxn) return;
    this.txn = new TemporaryTxn(this.txn, store);
    this.catalog.switchTxn(this.txn);
  }

  /** Returns the summary of this transaction that other sessions can see. */
  seen(): ReportedTransaction {
    const { txn, tableLocks } = this;
    return {
      id: txn.txnId,
      uses: txn.tableUses(),
      tableLocks,
      hasChanges: txn.hasWrites,
      reservationReasons: txn.reservationReasons,
      exported: this.exported,
    };
  }

  get deferred(): DeferredConstraints {
    this.#deferred ??= new DeferredConstraints(this.#session.deferredPorts);
    return this.#deferred;
  }

  get hasUnchecked(): boolean {
    return this.#deferred?.isEmpty === false;
  }

  get hasSavepoints(): boolean {
    return this.#savepoints.length > 0;
  }

  /** Whether the block was read-only at its latest savepoint. Undefined if it has no savepoint. */
  get wasReadOnlyAtSavepoint(): boolean | undefined {
    return this.#savepoints.at(-1)?.isReadOnly;
  }

  savepoint(name: string, settings: Settings): void {
    if (this.#savepoints.length >= SAVEPOINTS_MAX) {
      throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'too many savepoints', {
        hint: 'Release savepoints that are no longer needed.',
      });
    }
    const earlier = this.#savepoints.at(-1)?.settings ?? this.settingsAtBegin;
    const bytes = SAVEPOINT_BYTES + bytesSince(settings.mark(), earlier);
    this.#session.keptMemory.takeOrThrow(bytes, 'a savepoint');
    this.#savepoints.push({ name, bytes, mark: this.txn.mark(), ...this.mark(settings) });
  }

  mark(settings: Settings): BlockMark {
    return {
      settings: settings.mark(),
      isReadOnly: this.isReadOnly,
      catalog: this.catalog.mark(),
      advisoryCount: this.#session.advisory.count,
      deferred: this.deferred.mark(),
      portalCount: this.#session.portals.count,
      notificationCount: this.#session.notifications.count,
      tableLocks: this.tableLocks,
      tokenCount: this.fencingTokens?.count ?? 0,
      openedCount: this.openObjects?.mark().openedCount ?? 0,
    };
  }

  release(name: string, settings: Settings): void {
    const index = this.#mustFind(name);
    const savepoint = this.#savepoints[index];
    this.#dropSavepoints(index);
    // A READ ONLY mode that was set after the savepoint ends when the savepoint is released.
    if (savepoint === undefined || savepoint.isReadOnly === this.isReadOnly) return;
    this.isReadOnly = savepoint.isReadOnly;
    settings.set('transaction_read_only', this.isReadOnly ? 'on' : 'off', true);
  }

  rollbackTo(name: string, settings: Settings): void {
    const index = this.#mustFind(name);
    const savepoint = this.#savepoints[index];
    if (savepoint === undefined) return;
    this.txn.rollbackTo(savepoint.mark);
    // Only ALTER SEQUENCE reads a sequence's state within the transaction. Once that statement is rolled back, its read
    // is dropped, so that a later `nextval` does not cause a serialization conflict.
    this.txn.forgetReads(savepoint.mark, this.catalog.keys.span('sequences'));
    this.rollbackSessionState(savepoint, settings);
    this.#dropSavepoints(index + 1);
    this.isFailed = false;
  }

  rollbackSessionState(mark: BlockMark, settings: Settings): void {
    this.#session.advisory.releaseSince(mark.advisoryCount);
    this.#session.portals.closeSince(mark.portalCount);
    this.#session.notifications.undoSince(mark.notificationCount);
    this.tableLocks = mark.tableLocks;
    this.fencingTokens?.rollbackTo(mark.tokenCount);
    this.openObjects?.closeSince(mark.openedCount);
    this.catalog.rollbackTo(mark.catalog);
    this.deferred.rollbackTo(mark.deferred);
    settings.rollbackTo(mark.settings);
    this.isReadOnly = mark.isReadOnly;
  }

  /**
   * Marks the block as failed. Writes, locks and settings since the last savepoint are undone now, without waiting for
   * the client's ROLLBACK.
   */
  fail(settings: Settings): void {
    this.#fail();
    settings.rollbackTo(this.#savepoints.at(-1)?.settings ?? this.settingsAtBegin);
  }

  #fail(): void {
    this.isFailed = true;
    // TXN-26: the client may have learned from the failed statement, and a retry would forget its reads.
    this.isFresh = false;
    const last = this.#savepoints.at(-1);
    if (last === undefined) this.rollback();
    else {
      this.txn.rollbackTo(last.mark);
      this.#session.advisory.releaseSince(last.advisoryCount);
      this.#session.portals.closeSince(last.portalCount);
      this.#session.notifications.undoSince(last.notificationCount);
    }
  }

  /** Fails the whole block while its session is idle, so that the client has not seen an error yet. */
  abort(error: SqlError): void {
    this.abortedBy = error;
    this.#dropSavepoints(0);
    this.#fail();
  }

  rollback(): void {
    this.exported = undefined;
    this.txn.rollback();
    this.versions?.abort();
    this.#session.advisory.releaseSince(0);
    this.#session.portals.closeSince(this.#portalsAtBegin);
    this.#session.notifications.undoSince(0);
  }

  /** Waits until the row locks and advisory locks that this block released are available to other transactions. */
  *whenUnlocked(): Steps<void> {
    yield* wait(this.txn.whenUnlocked());
    yield* wait(this.#session.advisory.whenReleased());
    if (this.versions !== undefined) yield* wait(this.versions.aborting);
  }

  /**
   * Takes over the savepoints of a block that is restarted before it did any work. They all point to the start of this
   * block.
   */
  adopt(
    from: TransactionBlock,
    savepoints: readonly SavepointRecord[] = [...from.#savepoints],
  ): void {
    from.#dropSavepoints(0);
    this.chainedModes = from.chainedModes;
    const mark = this.txn.mark();
    const catalog = this.catalog.mark();
    const deferred = this.deferred.mark();
    this.#savepoints = savepoints.map((savepoint) => {
      // The other block has just given this memory back.
      const bytes = this.#session.keptMemory.take(savepoint.bytes) ? savepoint.bytes : 0;
      return { ...savepoint, bytes, mark, catalog, deferred };
    });
  }

  /** Returns the state of a block that is still fresh. */
  start(): BlockStart {
    const { isExplicit, isReadOnly } = this;
    const savepoints = this.#savepoints.length === 0 ? NO_SAVEPOINTS : [...this.#savepoints];
    return { isExplicit, isReadOnly, savepoints };
  }

  noteReadView(storageId: number): void {
    (this.outermost.readViewIds ??= new Set()).add(storageId);
  }

  /**
   * Returns the block to its start for a replay, after `txn.beginReplay`. The block keeps its advisory locks and row
   * locks. The replay's savepoints come after them, so a replayed ROLLBACK TO cannot release them.
   */
  beginReplay(start: BlockStart): StateBeforeReplay {
    const { isExplicit, isReadOnly, isFresh, changes, tableLocks, fencingTokens, catalog } = this;
    const { isAtSnapshot } = catalog;
    const [savepoints, deferred] = [this.#savepoints, this.#deferred];
    const advisoryCount = this.#session.advisory.count;
    const notifications = this.#session.notifications.beginReplay();
    const mark = this.txn.mark();
    this.#savepoints = start.savepoints.map((each) => ({ ...each, mark, advisoryCount, bytes: 0 }));
    this.#deferred = this.routinesInForce = this.fencingTokens = undefined;
    [this.isExplicit, this.isReadOnly, this.isFresh] = [start.isExplicit, start.isReadOnly, true];
    [this.changes, this.tableLocks] = [new TransactionChanges(), NO_LOCKS];
    catalog.useNewest();
    return {
      keep: () => {
        this.isFresh = isFresh;
        notifications.keep();
        deferred?.close();
        this.#session.advisory.releaseFirst(advisoryCount);
        // A later ROLLBACK TO must release the row locks that the old run took after the savepoint.
        this.#savepoints = this.#savepoints.map((each, i) => ({
          ...each,
          mark: { ...each.mark, lockCount: (savepoints[i] ?? each).mark.lockCount },
          advisoryCount: each.advisoryCount - advisoryCount,
        }));
        for (const { bytes } of savepoints) this.#session.keptMemory.giveBack(bytes);
      },
      undo: () => {
        notifications.undo();
        this.#deferred?.close();
        this.#session.advisory.releaseSince(advisoryCount);
        this.#dropSavepoints(0);
        [this.#savepoints, this.#deferred] = [savepoints, deferred];
        [this.isExplicit, this.isReadOnly, this.isFresh] = [isExplicit, isReadOnly, isFresh];
        [this.changes, this.tableLocks, this.fencingTokens] = [changes, tableLocks, fencingTokens];
        if (isAtSnapshot) catalog.useSnapshot();
        else catalog.useNewest();
      },
    };
  }

  /** Releases the block's memory after it has committed or rolled back. */
  releaseMemory(): void {
    if (this.#savepoints.length > 0) this.#dropSavepoints(0);
    this.#deferred?.close();
    this.log?.close();
    this.openObjects?.releaseMemory();
    if (this.present !== undefined) this.endPresent();
    if (this.past !== undefined) this.endPast();
  }

  /**
   * Ends the helper block `present`, so that the next policy that reads a table takes a new snapshot. Changes to
   * temporary tables stay with this block.
   */
  endPresent(): void {
    if (this.present === undefined) return;
    this.present.#endAsHelper();
    this.present = undefined;
  }

  endPast(): void {
    if (this.past === undefined) return;
    this.past.#endAsHelper();
    this.past = undefined;
  }

  #endAsHelper(): void {
    this.#clusterTxn.rollback();
    this.versions?.abort();
    this.releaseMemory();
  }

  #dropSavepoints(from: number): void {
    for (const { bytes } of this.#savepoints.splice(from)) this.#session.keptMemory.giveBack(bytes);
  }

  #mustFind(name: string): number {
    const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
    if (index >= 0) return index;
    if (this.abortedBy !== undefined) throw this.abortedBy;
    throw new SqlError(
      SQLSTATE.INVALID_SAVEPOINT_SPECIFICATION,
      `savepoint "${name}" does not exist`,
    );
  }
}
