/**
 * One transaction of a session: its `KvTxn`, its savepoints, and what it has seen of the catalog. Implicit ones are
 * begun for a message of several statements and end with it; explicit ones by BEGIN and COMMIT. Owned by one session,
 * used one statement at a time.
 *
 * A block that failed keeps its `KvTxn` if a savepoint could bring it back, whatever it failed with: if what it has read
 * up to there has changed, COMMIT says so.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { KvMark, SessionTxn } from '../../src/kv/kv-client.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { DeferredMark, DeferredPorts } from '../exec/deferred-constraints.ts';
import { DeferredConstraints } from '../exec/deferred-constraints.ts';
import type { CatalogMark, TxnCatalog } from '../catalog/txn-catalog.ts';
import type { AdvisoryLocks } from './advisory-locks.ts';
import type { Notifications } from './notifications.ts';
import type { SessionPortals } from './session-portals.ts';
import type { SeenTransaction } from './session-context.ts';
import type { Settings, SettingsMark } from './settings/settings.ts';
import { ChangeCounts } from '../statistics/change-counts.ts';
import type { TransactionModes } from '../parser/ast-statement.ts';
import type { TemporaryStore } from '../catalog/temporary/temporary-store.ts';
import { TemporaryTxn } from './temporary-txn.ts';
import type { SessionMemory } from './session-memory.ts';
import { bytesSince } from './settings/settings.ts';

interface SavepointRecord extends BlockMark {
  readonly name: string;
  readonly mark: KvMark;
  readonly bytes: number;
}

/** What a block has done so far, beside reading and writing. */
interface BlockMark {
  readonly settings: SettingsMark;
  readonly isReadOnly: boolean;
  readonly catalog: CatalogMark;
  /** Advisory locks taken before it. */
  readonly advisoryCount: number;
  readonly deferred: DeferredMark;
  /** Cursors declared before it. */
  readonly portalCount: number;
  /** What LISTEN and its kin have asked for before it. */
  readonly notificationCount: number;
  readonly tableLocks: readonly TableLock[];
}

export interface TableLock {
  readonly tableId: number;
  /** `ShareLock` */
  readonly mode: string;
}

const SAVEPOINTS_MAX = 10000;
const SAVEPOINT_BYTES = 512;
const NO_LOCKS: readonly TableLock[] = [];

export class TransactionBlock {
  /** Begun by BEGIN; false: by a message of several statements, or for one autocommit statement. */
  isExplicit: boolean;
  isReadOnly: boolean;
  isFailed = false;
  /** Nothing but BEGIN, SET and SAVEPOINT has run: it can be begun again without anyone noticing. */
  isFresh = true;
  /** What now() says, in Unix milliseconds. */
  readonly startMs: number;
  /** The time that it reads; undefined: the newest. */
  readonly asOf: Timestamp | undefined;
  /** Not to be kept beyond a statement: see `useTemporary`. */
  txn: SessionTxn;
  readonly catalog: TxnCatalog;
  /** With those that a savepoint has taken back. */
  readonly changes = new ChangeCounts();
  /** By LOCK TABLE. */
  tableLocks: readonly TableLock[] = NO_LOCKS;
  /** What pg_current_xact_id() says, from when it is first asked. */
  number: bigint | undefined;
  /** Ids of the routines that were seen to be the newest since it began. */
  routinesInForce: Set<number> | undefined;
  /** What AND CHAIN has begun it with. */
  chainedModes: TransactionModes | undefined;
  /** See `SessionContext.presentBlock`. */
  present: TransactionBlock | undefined;
  /** `txn` without the session's temporary objects. */
  readonly #clusterTxn: SessionTxn;
  #deferred: DeferredConstraints | undefined;
  /** What ROLLBACK restores. */
  readonly settingsAtBegin: SettingsMark;
  readonly #advisory: AdvisoryLocks;
  readonly #portals: SessionPortals;
  readonly #portalsAtBegin: number;
  readonly #notifications: Notifications;
  readonly #memory: SessionMemory;
  readonly #deferredPorts: DeferredPorts;
  #savepoints: SavepointRecord[] = [];

  constructor(
    parts: {
      readonly txn: SessionTxn;
      readonly catalog: TxnCatalog;
      readonly startMs: number;
      readonly advisory: AdvisoryLocks;
      readonly portals: SessionPortals;
      readonly notifications: Notifications;
      readonly memory: SessionMemory;
      readonly deferredPorts: DeferredPorts;
    },
    settingsAtBegin: SettingsMark,
    modes: Pick<TransactionBlock, 'isExplicit' | 'isReadOnly' | 'asOf'>,
  ) {
    this.txn = this.#clusterTxn = parts.txn;
    this.catalog = parts.catalog;
    this.startMs = parts.startMs;
    this.#advisory = parts.advisory;
    this.#portals = parts.portals;
    this.#portalsAtBegin = parts.portals.count;
    this.#notifications = parts.notifications;
    this.#memory = parts.memory;
    this.#deferredPorts = parts.deferredPorts;
    this.settingsAtBegin = settingsAtBegin;
    this.isExplicit = modes.isExplicit;
    this.isReadOnly = modes.isReadOnly;
    this.asOf = modes.asOf;
  }

  /** Before anything temporary is used or made: its transaction has these too from now on. */
  useTemporary(store: TemporaryStore): void {
    if (this.txn instanceof TemporaryTxn) return;
    this.txn = new TemporaryTxn(this.txn, store);
    this.catalog.goOnWith(this.txn);
  }

  /** As other sessions see it. */
  seen(): SeenTransaction {
    const { txn, tableLocks } = this;
    return {
      id: txn.txnId,
      uses: txn.tableUses(),
      tableLocks,
      hasChanges: txn.hasWrites,
    };
  }

  /** Constraints that are still to be checked. */
  get deferred(): DeferredConstraints {
    this.#deferred ??= new DeferredConstraints(this.#deferredPorts);
    return this.#deferred;
  }

  get hasUnchecked(): boolean {
    return this.#deferred?.isEmpty === false;
  }

  get hasSavepoints(): boolean {
    return this.#savepoints.length > 0;
  }

  /** Undefined without a savepoint. */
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
    this.#memory.mustTake(bytes, 'a savepoint');
    this.#savepoints.push({ name, bytes, mark: this.txn.mark(), ...this.mark(settings) });
  }

  mark(settings: Settings): BlockMark {
    return {
      settings: settings.mark(),
      isReadOnly: this.isReadOnly,
      catalog: this.catalog.mark(),
      advisoryCount: this.#advisory.count,
      deferred: this.deferred.mark(),
      portalCount: this.#portals.count,
      notificationCount: this.#notifications.count,
      tableLocks: this.tableLocks,
    };
  }

  release(name: string, settings: Settings): void {
    const index = this.#mustFind(name);
    const savepoint = this.#savepoints[index];
    this.#dropSavepoints(index);
    // READ ONLY that was set behind a savepoint ends with it.
    if (savepoint === undefined || savepoint.isReadOnly === this.isReadOnly) return;
    this.isReadOnly = savepoint.isReadOnly;
    settings.set('transaction_read_only', this.isReadOnly ? 'on' : 'off', true);
  }

  rollbackTo(name: string, settings: Settings): void {
    const index = this.#mustFind(name);
    const savepoint = this.#savepoints[index];
    if (savepoint === undefined) return;
    this.txn.rollbackTo(savepoint.mark);
    // Only ALTER SEQUENCE reads the state of a sequence. Once it is undone, a later nextval is no conflict.
    this.txn.forgetReads(savepoint.mark, this.catalog.keys.span('sequences'));
    this.undoBesideWrites(savepoint, settings);
    this.#dropSavepoints(index + 1);
    this.isFailed = false;
  }

  undoBesideWrites(mark: BlockMark, settings: Settings): void {
    this.#advisory.endSince(mark.advisoryCount);
    this.#portals.closeSince(mark.portalCount);
    this.#notifications.undoSince(mark.notificationCount);
    this.tableLocks = mark.tableLocks;
    this.catalog.rollbackTo(mark.catalog);
    this.deferred.rollbackTo(mark.deferred);
    settings.rollbackTo(mark.settings);
    this.isReadOnly = mark.isReadOnly;
  }

  /** A statement has failed. What was done and locked since the last savepoint ends here, and not when the client reacts. */
  fail(): void {
    this.isFailed = true;
    const last = this.#savepoints.at(-1);
    if (last === undefined) this.rollback();
    else {
      this.txn.rollbackTo(last.mark);
      this.#advisory.endSince(last.advisoryCount);
      this.#portals.closeSince(last.portalCount);
      this.#notifications.undoSince(last.notificationCount);
    }
  }

  rollback(): void {
    this.txn.rollback();
    this.#advisory.endSince(0);
    this.#portals.closeSince(this.#portalsAtBegin);
    this.#notifications.undoSince(0);
  }

  /** Resolves when what has been locked and given up is free for others. */
  *whenUnlocked(): Steps<void> {
    yield* wait(this.txn.whenUnlocked());
    yield* wait(this.#advisory.whenReleased());
  }

  /** Of a block that is begun again before anything has run in it: its savepoints are all at its start. */
  adopt(from: TransactionBlock): void {
    this.chainedModes = from.chainedModes;
    const mark = this.txn.mark();
    const catalog = this.catalog.mark();
    const deferred = this.deferred.mark();
    this.#savepoints = from.#savepoints.map((savepoint) => {
      return { ...savepoint, mark, catalog, deferred };
    });
    // The memory of the savepoints now belongs to this block.
    from.#savepoints = from.#savepoints.map((savepoint) => ({ ...savepoint, bytes: 0 }));
  }

  /** The block has committed or rolled back. */
  releaseMemory(): void {
    if (this.#savepoints.length > 0) this.#dropSavepoints(0);
    this.#deferred?.close();
    this.endPresent();
  }

  /** The next policy that reads a table takes a new snapshot. Changes to temporary tables stay with this block. */
  endPresent(): void {
    if (this.present === undefined) return;
    this.present.#clusterTxn.rollback();
    this.present.releaseMemory();
    this.present = undefined;
  }

  #dropSavepoints(from: number): void {
    for (const { bytes } of this.#savepoints.splice(from)) this.#memory.giveBack(bytes);
  }

  #mustFind(name: string): number {
    const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
    if (index >= 0) return index;
    throw new SqlError(
      SQLSTATE.INVALID_SAVEPOINT_SPECIFICATION,
      `savepoint "${name}" does not exist`,
    );
  }
}
