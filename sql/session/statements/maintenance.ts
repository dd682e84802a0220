/** VACUUM and ANALYZE. Without a list of tables, both cover the tables that the role may maintain. */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { tableSpan } from '../../../base/kv/keyspace.ts';
import type { RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import {
  isPartitioned,
  readDescendants,
  isPartition,
} from '../../catalog/partitions/inheritance-tree.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { Analyze, Vacuum } from '../../parser/ast/ast-statement.ts';
import type { SessionContext, CatalogContext } from '../state/session-context.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { resolveMaintenanceTargets, withCatalog } from '../catalog/table-lookup.ts';
import { mayMaintain, owns, ownsDatabase } from './privilege-checks.ts';
import type { Job, RunMode } from '../run/job.ts';
import { analyzeRelations } from '../../objects/table/analyze.ts';
import { requireNoTransactionBlock } from './block-checks.ts';
import { freeDroppedColumns } from './dropped-columns.ts';
import { runSchemaChange } from './schema-changes.ts';
import { moveIntoGroup, scheduleMove } from './move-completion.ts';

export function* maintain(
  ctx: SessionContext,
  job: Job,
  { kind, options, tables }: Analyze | Vacuum,
  mode: RunMode,
): Steps<string> {
  const tag = kind.toUpperCase();
  if (kind === 'vacuum') requireNoTransactionBlock(ctx, tag);
  const isOn = (option: string, byDefault = false): boolean => {
    const found = options.findLast(({ name }) => name === option);
    return found === undefined ? byDefault : !/^(false|off|0)$/i.test(found.value ?? 'on');
  };
  const isAnalyzing = kind === 'analyze' || isOn('analyze');
  for (const { name, value } of options) if (name === 'buffer_usage_limit') checkBufferLimit(value);
  if (kind === 'vacuum' && isOn('only_database_stats')) {
    // These statistics are about frozen transaction ids, which Quorate does not have.
    if (tables.length === 0 && !['analyze', 'full', 'freeze'].some((name) => isOn(name)))
      return tag;
    const other = tables.length > 0 ? 'a list of tables' : 'other VACUUM options';
    throw notSupported(`ONLY_DATABASE_STATS cannot be specified with ${other}`);
  }
  const relations: RelationDescriptor[] = [];
  yield* resolveMaintenanceTargets(ctx, tables, (relation, isOnly) => {
    if (!mayMaintain(ctx, relation, kind)) return;
    // A partitioned table has neither rows nor statistics of its own.
    if (!isOnly || relation.kind !== 'table' || !isPartitioned(relation)) relations.push(relation);
    else if (kind === 'vacuum')
      ctx.warn('01000', `VACUUM ONLY of partitioned table "${relation.name}" has no effect`);
  });
  const { isSuperuser } = ctx.settings.config.user;
  if (tables.length === 0 && (isAnalyzing || !isSuperuser || isOn('full'))) {
    const all = yield* withCatalog(ctx, (catalog) => catalog.scans.all());
    const mayMaintainAll = ownsDatabase(ctx);
    for (const each of all) {
      if (each.kind === 'table' && (mayMaintainAll || owns(ctx, each))) relations.push(each);
    }
  }
  if (kind === 'vacuum' && isOn('process_main', true)) {
    const stored = yield* storedTables(ctx, relations, tables.length > 0);
    for (const table of isOn('full') && tables.length > 0 ? stored.filter(isPartition) : []) {
      if (ctx.block === undefined) yield* moveIntoGroup(ctx, table);
      else scheduleMove(ctx, table);
    }
    for (const table of isOn('full') ? stored : []) yield* freeDroppedColumns(ctx, table);
    const spans =
      isSuperuser && tables.length === 0 ? undefined : stored.map(storageIdOf).map(tableSpan);
    if (spans?.length !== 0) yield* wait(ctx.shared.kv.space.vacuum(spans, ctx.signal));
  }
  if (!isAnalyzing) return tag;
  const nowMs = ctx.time.statementMs;
  yield* runSchemaChange(ctx, job, mode, {
    tag: 'ANALYZE',
    isAllowedReadOnly: true,
    apply: (editor) => analyzeRelations(editor, { relations, nowMs }),
  });
  for (const { id } of relations) ctx.shared.changes.forget(id);
  return tag;
}

/** Validates BUFFER_USAGE_LIMIT. It has no effect, because there is no buffer pool. */
function checkBufferLimit(value = ''): void {
  const [, amount, unit = 'kB'] = /^([\d.]+)\s*([kMGT]?B)?$/.exec(value.trim()) ?? [];
  const size = Number(amount) * 1024 ** (['B', 'kB', 'MB', 'GB', 'TB'].indexOf(unit) - 1);
  if (size === 0 || (size >= 128 && size <= 16_777_216)) return;
  throw new SqlError(
    '22023',
    'BUFFER_USAGE_LIMIT option must be 0 or between 128 kB and 16777216 kB',
  );
}

/**
 * Returns the permanent tables among the relations. If the statement named the relations, their partitions
 * are included.
 */
function* storedTables(
  ctx: CatalogContext & Pick<SessionContext, 'warn'>,
  relations: readonly RelationDescriptor[],
  areNamed: boolean,
): Steps<TableDescriptor[]> {
  const found = new Map<number, TableDescriptor>();
  for (const table of relations) {
    if (table.kind !== 'table' || isTemporary(table)) continue;
    found.set(table.id, table);
    if (!areNamed || !isPartitioned(table)) continue;
    const below = yield* withCatalog(ctx, (catalog) =>
      readDescendants(table, (id) => catalog.byId(id)),
    );
    for (const partition of below.values())
      if (mayMaintain(ctx, partition, 'vacuum')) found.set(partition.id, partition);
  }
  return [...found.values()];
}
