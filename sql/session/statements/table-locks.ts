/**
 * LOCK TABLE. A table is locked through its schema fence, on which every writer holds a shared lock. Any two modes that
 * conflict in PostgreSQL also conflict here, and so do a few others. Plain reads never wait for a table lock: they see
 * the table as it was before.
 *
 * A view is locked like a partitioned table, which keeps its definition from changing and blocks the writers that use
 * its INSTEAD OF triggers. Its tables and views are locked next.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LockTable } from '../../parser/ast/ast-statement.ts';
import { lockOptions } from '../run/execution.ts';
import { requireLockPrivilege } from './privilege-checks.ts';
import type { SessionContext, CatalogContext } from '../state/session-context.ts';
import { findLockTarget, type LockTarget, tablesBelow, targetsIn } from './lock-targets.ts';
import { hasOption } from '../../catalog/tables/view-options.ts';
import { requireTransactionBlock } from './block-checks.ts';
import { childIdsOf, isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { hasParentLock } from '../../catalog/partitions/partition-groups.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { guardTableDump } from '../catalog/dump-guards.ts';
import { takeTurn, type TurnContext } from '../conflicts/table-modes.ts';
import type { Descriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { noRowKey } from '../../exec/tables/partition-routes.ts';

/** Maps PostgreSQL's lock modes to lock strengths. Statements that change rows hold `share`. */
const STRENGTHS: Readonly<Record<string, LockStrength>> = {
  'access share': 'key share',
  'row share': 'key share',
  'row exclusive': 'share',
  'share update exclusive': 'no key update',
  share: 'no key update',
  'share row exclusive': 'no key update',
  exclusive: 'update',
  'access exclusive': 'update',
};

type LockContext = CatalogContext & TurnContext;

/** The work for one name in the statement. */
interface Locking {
  readonly ctx: LockContext;
  readonly block: TransactionBlock;
  readonly mode: string;
  readonly how: LockOptions;
  /** The ids of the views whose relations have been visited. */
  readonly viewIds: Set<number>;
}

export function* lockTables(
  ctx: LockContext & Pick<SessionContext, 'routines'>,
  { tables, mode, nowait }: LockTable,
): Steps<string> {
  const block = requireTransactionBlock(ctx, 'LOCK TABLE');
  const strength = STRENGTHS[mode];
  if (strength === undefined) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `unrecognized lock mode ${mode}`);
  }
  const how = { ...lockOptions(ctx), strength, wait: nowait ? 'nowait' : 'block' } as const;
  for (const name of tables) yield* lockNamed({ ctx, block, mode, how, viewIds: new Set() }, name);
  return 'LOCK TABLE';
}

/** The name may pass to another relation during the wait. As in PostgreSQL, the lock then moves to that relation. */
function* lockNamed(locking: Locking, name: LockTable['tables'][number]): Steps<void> {
  const { ctx, block, viewIds } = locking;
  const { txn, tableLocks } = block;
  for (let target = yield* findLockTarget(ctx, name); ;) {
    const { id } = target.relation;
    const mark = txn.mark();
    yield* lockTarget(locking, target, ctx.settings.config.user.oid);
    target = yield* findLockTarget(ctx, name);
    if (target.relation.id === id) return;
    txn.rollbackTo(mark);
    txn.forgetReads(mark);
    block.tableLocks = tableLocks;
    viewIds.clear();
  }
}

/** `roleOid` is the role that needs the privilege. It is undefined inside a view of the first superuser. */
function* lockTarget(
  locking: Locking,
  { relation, isOnly }: LockTarget,
  roleOid: number | undefined,
): Steps<void> {
  const { ctx, block, mode, how } = locking;
  requireLockPrivilege(ctx, relation, mode, roleOid);
  if (isSystemRelation(relation)) return;
  if (relation.kind === 'view') {
    yield* lockView(locking, relation);
    return;
  }
  guardTableDump(ctx.settings, relation);
  if (how.wait === 'block') yield* takeTurn(ctx, [relation]);
  // The set grows during the loop, as child tables are found.
  const ids = new Set([relation.id]);
  for (const id of ids) {
    const children = yield* recorded(locking, id, lockOne(ctx, block, id, how, isOnly));
    for (const child of children) ids.add(child);
  }
}

function* lockView(locking: Locking, known: ViewDescriptor): Steps<void> {
  const { ctx, block, how, viewIds } = locking;
  const { txn, catalog } = block;
  if (viewIds.has(known.id)) return;
  viewIds.add(known.id);
  // The holder of the turn may lock the view too, so the turn comes first.
  const tables = how.wait === 'block' ? yield* tablesBelow(catalog, known) : [];
  if (tables.length > 0) yield* takeTurn(ctx, tables);
  const blocksWriters = excludes(how.strength, 'share') && !isTemporary(known);
  const locked: Promise<unknown> = blocksWriters
    ? txn.lockParent(known.id, how)
    : txn.lockTable(known.id, how);
  yield* recorded(locking, known.id, wait(locked));
  // The view may have been replaced during the wait, and the node's cache may not know that yet.
  const isOwn = catalog.hasChanged || isTemporary(known);
  const view = yield* isOwn ? catalog.byId(known.id) : catalog.newest.readById(known.id);
  if (view?.kind !== 'view') {
    ctx.shared.catalogCache.forget(known.id);
    return;
  }
  const roleOid = hasOption(view, 'security_invoker') ? ctx.settings.config.user.oid : view.owner;
  for (const target of yield* targetsIn(catalog, view)) yield* lockTarget(locking, target, roleOid);
}

/** Runs the steps that lock a relation. Lists the lock for `pg_locks`, or names the relation if NOWAIT has failed. */
function* recorded<T>({ block, mode }: Locking, tableId: number, steps: Steps<T>): Steps<T> {
  try {
    const result = yield* steps;
    block.tableLocks = [...block.tableLocks, { tableId, mode: lockModeName(mode) }];
    return result;
  } catch (error) {
    if (!(error instanceof KvError) || error.code !== 'lock_not_available') throw error;
    const name = (yield* block.catalog.byId(tableId))?.name;
    throw new SqlError(SQLSTATE.LOCK_NOT_AVAILABLE, `could not obtain lock on relation "${name}"`, {
      cause: error,
    });
  }
}

/** Locks one table, and returns the children that must be locked after it. */
function* lockOne(
  ctx: CatalogContext,
  { txn, catalog }: TransactionBlock,
  tableId: number,
  how: LockOptions,
  isOnly: boolean,
): Steps<readonly number[]> {
  const known = yield* catalog.byId(tableId);
  if (known === undefined) return [];
  const isParent = known.kind === 'table' && isPartitioned(known) && !isTemporary(known);
  if (!isParent || !excludes(how.strength, 'share')) {
    yield* lockStorage(ctx, catalog, known, (id) => txn.lockTable(id, how));
    const locked = isOnly ? undefined : yield* catalog.byId(tableId);
    return locked?.kind === 'table' ? childIdsOf(locked) : [];
  }
  const isConfirmed = yield* lockStorage(ctx, catalog, known, (id) => txn.lockParent(id, how));
  // RANGE-8: if some writers of the parent may have been missed, only the locks of the partitions block them.
  if (isOnly && (yield* wait(isConfirmed()))) return [];
  // The node's cache may lack a new partition.
  const table = catalog.hasChanged ? known : yield* catalog.newest.readById(tableId);
  if (table?.kind !== 'table' || (isOnly && !hasParentLock(table))) return [];
  return childIdsOf(table);
}

/** Calls `lock` with the table's storage id, and again if the table turns out to have moved. */
function* lockStorage<T>(
  { shared: { kv, catalogCache }, signal }: CatalogContext,
  catalog: TransactionBlock['catalog'],
  known: Descriptor,
  lock: (storageId: number) => Promise<T>,
): Steps<T> {
  for (let table = known; ;) {
    const tableId = storageIdOf(table);
    yield* wait(kv.contention.noteLocking(tableId, 'explicit'));
    const result = yield* wait(lock(tableId));
    if (isTemporary(table)) return result;
    try {
      // A table lock checks no schema version.
      yield* wait(kv.latestGet(noRowKey(table), { tableId, version: table.version }, signal));
      return result;
    } catch (error) {
      if (!(error instanceof SchemaMismatch)) throw error;
      catalogCache.forget(table.id);
      const newest =
        error.foundVersion === 0 ? yield* catalog.newest.readById(table.id) : undefined;
      if (newest === undefined || storageIdOf(newest) === tableId) return result;
      table = newest;
    }
  }
}

/** Converts a lock mode to its name in `pg_locks`, such as `share update exclusive` to `ShareUpdateExclusiveLock`. */
function lockModeName(words: string): string {
  return `${words.replaceAll(/(?:^| )(.)/g, (_, letter: string) => letter.toUpperCase())}Lock`;
}
