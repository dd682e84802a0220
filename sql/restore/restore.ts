/**
 * Runs a restore in three steps: it checks the statement against the live catalog, loads the rows under ids that no
 * descriptor has yet, and publishes all descriptors in one transaction. If any step fails, the loaded rows are
 * discarded (load-records.ts).
 */
import { must } from '../../base/assert.ts';
import { CLOCK_AHEAD_MAX_MS } from '../../base/kv/backups.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { ignoreKvError } from '../../base/kv/kv-errors.ts';
import { type Steps, wait } from '../../base/steps.ts';
import { type Timestamp, TICKS_PER_MS, addMs } from '../../base/timestamp.ts';
import { databasesOf } from '../catalog/roles/databases.ts';
import { loadKey } from '../catalog/store/catalog-keys.ts';
import { encodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import type { ObjectIds } from '../ddl/object-ids.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { indexesOf } from '../objects/database/contents.ts';
import type { SweeperEnv } from '../objects/table/indexes/garbage-sweeper.ts';
import {
  beginLoad,
  discardLoad,
  endLoad,
  keepLoadLocked,
} from '../objects/table/indexes/load-records.ts';
import type { RestoreTarget } from '../parser/ast/ast-restore.ts';
import { type BackupSource, publishedBytes, readCluster, readDatabases } from './backup-catalog.ts';
import { storedFormOf } from './converted-values.ts';
import { NewIds } from './new-ids.ts';
import { invalidateSlots } from './open-slots.ts';
import { planCluster } from './restore-cluster.ts';
import { databaseInBackup, planDatabase } from './restore-database.ts';
import type { Restore, RestorePlanner, TableLoad } from './restore-plan.ts';
import { planTables } from './restore-tables.ts';
import { type Loaded, loadRows, loadWasDiscarded } from './row-loader.ts';

/** Hidden row ids can run ahead of the clock from which they are derived. */
const CLOCK_MARGIN_MS = 1000;

export interface RestorePorts extends BackupSource, SweeperEnv {
  readonly kv: KvClient;
  readonly objectIds: ObjectIds;
  readonly signal: AbortSignal;
  pause(): Promise<void>;
  /** Runs `work` in a transaction and commits it. It is called again after a conflict. */
  inTransaction(work: (editor: SchemaEditor) => Steps<void>): Steps<void>;
}

export interface RestoreRequest {
  readonly target: RestoreTarget;
  /** The database of the backup in which RESTORE TABLE looks for its tables. */
  readonly database: string;
  readonly dropsForeignKeys: boolean;
  /** Allows the restore to raise the cluster's clock by more than `CLOCK_AHEAD_MAX_MS`. */
  readonly advancesClock: boolean;
  /** The restored time, for messages. */
  readonly time: string;
}

export interface Restored extends Loaded {
  readonly tableCount: number;
  readonly notices: ReadonlySet<string>;
  readonly warnings: ReadonlyMap<string, string>;
}

export function* restoreFrom(ports: RestorePorts, request: RestoreRequest): Steps<Restored> {
  const { kv, snapshot } = ports;
  const clockTarget = clockTargetOf(kv.now(), snapshot.endTs, request.advancesClock);
  const ids = new NewIds(ports.objectIds, ports.reserve);
  const notices = new Set<string>();
  const warnings = new Map<string, string>();
  const cluster = yield* readCluster(ports);
  const restore = { cluster, ids, time: request.time, notices, warnings };
  const plan = yield* plannerOf(ports, restore, request);
  let tables: readonly TableLoad[] = [];
  yield* ports.inTransaction(function* (editor) {
    ({ tables } = yield* plan(editor));
  });
  for (const { after } of request.target.kind === 'tables' ? tables : []) {
    yield* ports.yieldIfDue();
    ports.reserve(publishedBytes(encodeDescriptor(after).length));
  }
  if (clockTarget !== undefined) yield* wait(kv.advanceClock(clockTarget));

  const indexes = tables.flatMap(({ after }) =>
    indexesOf(after).map(({ id }) => ({ tableId: after.id, indexId: id })),
  );
  const key = loadKey(indexes[0]?.tableId ?? (yield* wait(ports.objectIds.next())));
  const release = keepLoadLocked(kv, ports, key);
  try {
    yield* wait(beginLoad(kv, ports.signal, key, indexes));
    const loaded = yield* loadRows({ ...ports, ids }, tables);
    yield* ports.inTransaction(function* (editor) {
      notices.clear();
      warnings.clear();
      if ((yield* wait(endLoad(editor.ports.txn, key))) === undefined) throw loadWasDiscarded();
      const final = yield* plan(editor);
      for (const [i, table] of tables.entries()) {
        yield* ports.yieldIfDue();
        requireSameForm(table, must(final.tables[i]));
      }
      yield* invalidateSlots(editor, restore, request.target, tables);
      yield* final.publish();
    });
    return { ...loaded, tableCount: tables.length, notices, warnings };
  } catch (error) {
    // This does nothing if an ambiguous commit has published the tables. If it fails, the garbage sweeper repeats it.
    yield* wait(discardLoad(kv, key).catch(ignoreKvError));
    throw error;
  } finally {
    release();
  }
}

function* plannerOf(
  ports: RestorePorts,
  restore: Restore,
  { target, database: name, dropsForeignKeys }: RestoreRequest,
): Steps<RestorePlanner> {
  if (target.kind === 'cluster') {
    const oids = databasesOf(restore.cluster.roles).map(({ oid }) => oid);
    const sources = yield* readDatabases(ports, oids, true);
    return (editor) => planCluster(editor, restore, sources);
  }
  const database = databaseInBackup(restore, target.kind === 'database' ? target.name : name);
  const source = must((yield* readDatabases(ports, [database.oid], target.kind === 'database'))[0]);
  if (target.kind === 'tables')
    return (editor) =>
      planTables(editor, restore, {
        source,
        tables: target.tables,
        dropsForeignKeys,
      });
  const oid = yield* wait(ports.objectIds.next());
  const wanted = { database, source, oid, name: target.newName ?? target.name };
  return (editor) => planDatabase(editor, restore, wanted);
}

/** The rows were written for the live types of the first plan. */
function requireSameForm({ before, after }: TableLoad, final: TableLoad): void {
  if (storedFormOf(before, after) === storedFormOf(before, final.after)) return;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `a type of table "${after.name}" was created or dropped during the restore`,
    { hint: 'Nothing was restored. Run the statement again.' },
  );
}

/** Returns the time to which the clock must rise so that timestamps and hidden row ids do not repeat, if it must. */
function clockTargetOf(
  now: Timestamp,
  endTs: Timestamp,
  isUnlimited: boolean,
): Timestamp | undefined {
  if (endTs <= now) return undefined;
  if (isUnlimited || endTs <= addMs(now, CLOCK_AHEAD_MAX_MS)) return addMs(endTs, CLOCK_MARGIN_MS);
  const minutes = Math.round((endTs - now) / TICKS_PER_MS / 60_000);
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `the backup ends ${minutes} minutes after the current time of this cluster`,
    {
      hint: "A backup may be at most one hour ahead. If the clocks of these nodes are behind, correct them. Otherwise add the option advance_clock, which raises this cluster's clock to the end of the backup, or choose an earlier backup with AS OF SYSTEM TIME.",
    },
  );
}
