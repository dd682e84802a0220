/**
 * Gives the executor the tables that it reaches through foreign keys, as the session's transaction sees them, with the
 * checks and defaults needed to write to them.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { ColumnDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { DeferredConstraints } from '../../exec/constraints/deferred-constraints.ts';
import type { RelatedTables } from '../../exec/constraints/referential-ports.ts';
import type { CompiledCheck } from '../../exec/tables/row-entries.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { exclusionFilter } from '../../plan/filters/exclusion-filter.ts';
import { referrerFilter } from '../../plan/filters/referrer-filter.ts';
import type { Datum } from '../../types/datum.ts';
import { withCatalog } from '../catalog/table-lookup.ts';
import { SessionLockGuard } from '../../coord/fencing/session-lock-guard.ts';
import { defaultSqlOf } from '../../catalog/types/embedded-types.ts';
import { domainChecksOf } from '../../compile/domain-checks.ts';
import type { CatalogContext, SessionWith } from '../state/session-context.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { compiledChecks } from '../../exec/tables/row-entries.ts';
import { checksOf } from '../../compile/table-checks.ts';
import { TransientRecorder } from './transient-recorder.ts';
import { frameOf } from '../../compile/frame.ts';

export function relatedTables(
  ctx: CatalogContext &
    SessionWith<
      | 'databaseCounts'
      | 'isInRoutine'
      | 'portals'
      | 'time'
      | 'triggers'
      | 'shared.planner'
      | 'shared.usage'
    >,
): RelatedTables {
  const { planner, catalogCache, usage } = ctx.shared;
  const { triggers } = ctx;
  return {
    *byId(id: number): Steps<TableDescriptor | undefined> {
      const found = yield* (
        ctx.block?.catalog.byId(id, 'query') ?? withCatalog(ctx, (catalog) => catalog.byId(id))
      );
      return found?.kind === 'table' ? found : undefined;
    },
    stampFor: (table) => (isTemporary(table) ? undefined : ctx.block?.catalog.stamp),
    cached(id: number): TableDescriptor | undefined {
      const found = catalogCache.byId(id);
      return found?.kind === 'table' ? found : undefined;
    },
    estimatedRows: (table) => catalogCache.statisticsOf(table)?.rows,
    forget: (id) => catalogCache.forget(id),
    triggers,
    lockGuard: new SessionLockGuard(ctx),
    keyChanges: ctx.portals.keyChanges,
    transientRows: new TransientRecorder(ctx),
    countChanges(id, kind, rows): void {
      ctx.block?.changes.add(id, kind, rows);
      if (rows > 0 && ctx.isInRoutine) triggers.noteWritten(id);
    },
    countReads: (id, how, rows) => usage.addRows(ctx.databaseCounts, id, how, rows),
    countScans: (table, oid, scans) => usage.addScans(table, oid, scans, ctx.time.statement.ms),
    referrerFilter,
    exclusionFilter,
    checksOf: (table, evalContext): CompiledCheck[] => [
      ...domainChecksOf(table, evalContext),
      ...compiledChecks(checksOf(table), frameOf(evalContext)),
    ],
    defaultOf(column: ColumnDescriptor, evalContext: EvalContext): Datum {
      const sql = defaultSqlOf(column);
      if (sql === undefined) return null;
      return planner.columnDefault(sql, column.type, column.defaultTypes)(evalContext);
    },
    get deferred(): DeferredConstraints {
      return must(ctx.block, 'cannot modify rows without a transaction').deferred;
    },
  };
}
