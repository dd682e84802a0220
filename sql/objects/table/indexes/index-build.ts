/**
 * Online index builds for large tables. The index is in the catalog from the start, so all writes maintain it, but no
 * query reads it until it is complete (`IndexDescriptor.isBuilding`).
 *
 * The backfill consists of many small transactions (see sql/exec/indexes/index-filler.ts), so a failure does not roll it back.
 * Instead, the session that runs it keeps the index's *build key* locked throughout. An unfinished index whose build
 * key is unlocked has been abandoned. It is dropped by the next CREATE INDEX with its name, or by the garbage sweeper.
 *
 * A builder can lose its lock without noticing, for example while its node is paused. That is safe, because it writes,
 * publishes and drops only its own index id, and a committed id is never reused. If another CREATE INDEX has replaced
 * its index meanwhile, it fails with 55000.
 */
import type { LockGroup } from '../../../../base/lock-group.ts';
import type { KvClient } from '../../../../base/kv/kv-client.ts';
import type { BeginOptions, KvTxn, LockOptions, SessionTxn } from '../../../../base/kv/kv-txn.ts';
import { KvError, isAbort } from '../../../../base/kv/kv-errors.ts';
import { runTransaction } from '../../../../base/kv/run-transaction.ts';
import { type Steps, run, wait } from '../../../../base/steps.ts';
import { CatalogCache } from '../../../catalog/store/catalog-cache.ts';
import { BUILD_SPAN, buildKey } from '../../../catalog/store/catalog-keys.ts';
import { decodeGarbage, encodeGarbage } from '../../../catalog/store/descriptor-codec.ts';
import type { IndexDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { BOOTSTRAP } from '../../../catalog/roles/roles-descriptor.ts';
import { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { TxnCatalog } from '../../../catalog/store/txn-catalog.ts';
import { readAnywhere } from '../../../catalog/store/catalog-reads.ts';
import { internalError } from '../../../errors/sql-error.ts';
import type { IndexBuild } from '../../../exec/indexes/index-filler.ts';
import { KINDS } from '../../all-kinds.ts';
import { ObjectIds } from '../../../ddl/object-ids.ts';
import { SchemaEditor } from '../../../ddl/schema-editor.ts';
import type { Key } from '../../../../base/span.ts';

/** A descriptor with vector indexes can have several megabytes. */
const TXN_BYTES = 64 << 20;
const TRIES_MAX = 50;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

/** The session for which an internal transaction runs. That transaction's waits count as the session's (TXN-45). */
interface Builder {
  readonly group?: LockGroup | undefined;
  readonly signal?: AbortSignal;
  /** See `LockOptions`. Such a wait has no limit, so it needs `signal`. */
  readonly isIdleTimeout?: boolean;
}

/** Writes the build record for an index that the transaction has just created. */
export function* noteBuild(editor: SchemaEditor, build: IndexBuild): Steps<void> {
  const key = buildKey(build.tableId, build.indexId);
  yield* wait(editor.ports.txn.put(key, encodeGarbage(build), undefined));
}

/** Locks the build key until the transaction ends. Returns false if another transaction has locked it. */
async function tryLockBuild(txn: KvTxn, key: Key): Promise<boolean> {
  try {
    await txn.lock([key], undefined, { ...LOCK, wait: 'nowait' });
    return true;
  } catch (error) {
    if (error instanceof KvError && error.code === 'lock_not_available') return false;
    throw error;
  }
}

/** Keeps a key locked while an index is being filled or tables are being loaded, to show that the work goes on. */
export class BuildLock {
  readonly #kv: KvClient;
  readonly #signal: AbortSignal;
  readonly #key: Key;
  #txn: KvTxn | undefined;
  #renewing: Promise<void> | undefined;

  constructor(kv: KvClient, signal: AbortSignal, key: Key) {
    this.#kv = kv;
    this.#signal = signal;
    this.#key = key;
  }

  /**
   * Takes the lock again in case it was lost. Concurrent callers share one request, because a transaction can have only
   * one in flight.
   */
  renew(): Promise<void> {
    this.#renewing ??= this.#lock().finally(() => (this.#renewing = undefined));
    return this.#renewing;
  }

  /**
   * Locks the build key. If the leader of the catalog's range has failed, the lock and its transaction are lost, so
   * this retries with a new transaction.
   */
  async #lock(): Promise<void> {
    for (let tries = 1; ; tries++) {
      this.#txn ??= this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal: this.#signal });
      try {
        const txn = this.#txn;
        await tryLockBuild(txn, this.#key);
        // The build record may be written later. A conflict with that write would release the lock.
        txn.forgetReads({ readCount: 0 });
        return;
      } catch (error) {
        this.release();
        if (!isAbort(error) || tries >= TRIES_MAX) throw error;
      }
    }
  }

  release(): void {
    this.#txn?.rollback();
    this.#txn = undefined;
  }
}

/**
 * Marks the index as complete, which makes it visible to queries. Returns false if the index or its table has been
 * dropped.
 */
export function publishIndex(kv: KvClient, build: IndexBuild, by: Builder): Promise<boolean> {
  return changeIndex(kv, build, by, function* (editor, table, index): Steps<void> {
    const builder = TableBuilder.change(table);
    builder.indexes = builder.indexes.map((other) =>
      other.id === index.id ? { ...other, isBuilding: undefined } : other,
    );
    yield* editor.write(builder.finish());
  });
}

/** Drops an index that will not be completed, if it still exists. */
export function abandonIndex(kv: KvClient, build: IndexBuild, by: Builder = {}): Promise<boolean> {
  return changeIndex(kv, build, by, (editor, table, index) => dropIndex(editor, table, index));
}

export function* dropIndex(
  editor: SchemaEditor,
  table: TableDescriptor,
  index: IndexDescriptor,
): Steps<void> {
  const builder = TableBuilder.change(table);
  builder.indexes = builder.indexes.filter((other) => other.id !== index.id);
  yield* editor.ports.catalog.removeName(table.schema, index.name);
  yield* editor.write(builder.finish());
  yield* editor.discard(table, [index]);
}

/**
 * Waits for the builder of an unfinished index, and then drops the index in the editor's transaction. If the builder
 * has published or dropped the index meanwhile, the snapshot moves and the statement restarts instead.
 */
export function* dropWhenAbandoned(
  editor: SchemaEditor,
  table: TableDescriptor,
  index: IndexDescriptor,
): Steps<void> {
  const { txn, lock, buildLater } = editor.ports;
  // A larger transaction keeps its timeout. Its locks may block other sessions meanwhile.
  const isUnlimited =
    buildLater !== undefined && editor.ports.currentSetting('lock_timeout') === '0';
  const key = buildKey(table.id, index.id);
  yield* wait(txn.lock([key], undefined, isUnlimited ? { ...lock, timeoutMs: 0 } : lock));
  yield* wait(txn.delete(key, undefined));
  yield* dropIndex(editor, table, index);
}

/** Returns the unfinished indexes, both those being filled and those that were abandoned. */
export function buildsIn(kv: KvClient, signal: AbortSignal): Promise<readonly IndexBuild[]> {
  return inTxn(kv, { signal }, function* (txn): Steps<readonly IndexBuild[]> {
    const found: IndexBuild[] = [];
    const cursor = txn.scan(BUILD_SPAN, undefined);
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      found.push(...rows.map(({ value }) => decodeGarbage(value)));
    }
    return found;
  });
}

/** Drops the index if its build key is not locked, which means that no backfill is running. */
export function dropIfAbandoned(kv: KvClient, build: IndexBuild): Promise<boolean> {
  return ifUnlocked(kv, buildKey(build.tableId, build.indexId), () => abandonIndex(kv, build));
}

/** Runs `abandon` and returns true, unless a `BuildLock` holds the key. */
export async function ifUnlocked(
  kv: KvClient,
  key: Key,
  abandon: () => Promise<unknown>,
): Promise<boolean> {
  const txn = kv.begin({ txnMaxBytes: TXN_BYTES, signal: new AbortController().signal });
  try {
    if (!(await tryLockBuild(txn, key))) return false;
    await abandon();
    return true;
  } finally {
    txn.rollback();
  }
}

/** Deletes the build record and applies `change`. Returns false if the index is no longer being built. */
async function changeIndex(
  kv: KvClient,
  { tableId, indexId }: IndexBuild,
  by: Builder,
  change: (editor: SchemaEditor, table: TableDescriptor, index: IndexDescriptor) => Steps<void>,
): Promise<boolean> {
  const record = buildKey(tableId, indexId);
  const target = { ...by, tableId, lockTimeoutMs: LOCK.timeoutMs, record };
  const isChanged = await changeTable(kv, target, function* (editor, table): Steps<boolean> {
    const index = table.indexes.find(({ id }) => id === indexId);
    if (index?.isBuilding !== true) return false;
    yield* change(editor, table, index);
    return true;
  });
  return isChanged === true;
}

interface ChangeTarget extends Builder {
  readonly tableId: number;
  readonly lockTimeoutMs: number;
  /** A key to delete, even if the table has been dropped. */
  readonly record?: Key;
}

/**
 * Applies `change` in one transaction, which is retried after a conflict. Returns undefined if the table has been
 * dropped.
 */
export async function changeTable<T>(
  kv: KvClient,
  target: ChangeTarget,
  change: (editor: SchemaEditor, table: TableDescriptor) => Steps<T>,
): Promise<T | undefined> {
  const { tableId, record, group, isIdleTimeout = false } = target;
  const signal = target.signal ?? new AbortController().signal;
  const lock = { ...LOCK, timeoutMs: target.lockTimeoutMs, isIdleTimeout };
  for (let tries = 1; ; tries++) {
    try {
      return await inTxn(kv, { signal, group }, function* (txn): Steps<T | undefined> {
        if (record !== undefined) yield* wait(txn.delete(record, undefined));
        const found = yield* readAnywhere(txn, tableId);
        if (found?.descriptor.kind !== 'table') return undefined;
        return yield* change(editorOf(kv, txn, signal, found.database, lock), found.descriptor);
      });
    } catch (error) {
      if (!isAbort(error) || tries >= TRIES_MAX) throw error;
      // The session keeps its other locks, so a retry would close the same cycle.
      if (error.code === 'deadlock' && group !== undefined) throw error;
    }
  }
}

function inTxn<T>(
  kv: KvClient,
  owner: Pick<BeginOptions, 'signal' | 'group'>,
  work: (txn: SessionTxn) => Steps<T>,
): Promise<T> {
  const options = { ...owner, txnMaxBytes: TXN_BYTES, retry: 'never' } as const;
  return runTransaction(kv, options, async (txn) => run(work(txn)));
}

/** Creates a schema editor without a session. It supports only changes that touch no rows and bind no expressions. */
function editorOf(
  kv: KvClient,
  txn: SessionTxn,
  signal: AbortSignal,
  database: number,
  lock: LockOptions,
): SchemaEditor {
  const none = (): never => {
    throw internalError('a background schema change tried to use a session');
  };
  return new SchemaEditor({
    catalog: new TxnCatalog(txn, kv, new CatalogCache(database), { signal }),
    txn,
    lock,
    searchPath: [],
    checkBody: none,
    kinds: KINDS,
    takeTurn: none,
    truncating: none,
    isChanging: () => false,
    currentSetting: none,
    clusterVersion: () => kv.clusterVersion(),
    unsettled: new Map(),
    republished: new Map(),
    objectIds: new ObjectIds(kv),
    rows: {
      fillIndex: none,
      rewrite: none,
      copyRows: none,
      verifyNotNull: none,
      verifyCheck: none,
      verifyColumn: none,
      verifyForeignKey: none,
      allRowsSatisfy: none,
      train: none,
      isEmpty: none,
      isLarge: none,
      statistics: none,
    },
    expressions: {
      defaultSql: none,
      checkSql: none,
      generatedSql: none,
      withType: none,
      columnsOf: none,
      constantOf: none,
      valueOf: none,
      valueCheck: none,
      view: none,
      policyCondition: none,
      parameterDefault: none,
      domainCheckSql: none,
      keepingLiterals: none,
      rowFilter: none,
      standardBody: none,
      triggerCondition: none,
      indexExpression: none,
      indexCondition: none,
      conversion: none,
    },
    uniqueInt: none,
    nodes: none,
    at: (_, work) => work(),
    notice: none,
    warn: none,
    lastNumber: none,
    setLastNumber: none,
    yieldIfDue: () => wait(undefined),
    copySequenceState: none,
    buildLater: undefined,
    hasPendingEvents: () => false,
    user: { oid: BOOTSTRAP, sessionOid: BOOTSTRAP, login: '' },
    settingOf: none,
    timestampOf: none,
    randomBytes: none,
    pause: none,
  });
}
