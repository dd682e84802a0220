/**
 * A column default names its sequence, and `nextval` resolves that name in the newest catalog, whatever the snapshot.
 * After a concurrent schema change, a write can therefore miss the sequence before any schema fence rejects its plan.
 */
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { defaultSqlOf } from '../../catalog/types/embedded-types.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { withCatalog } from '../catalog/table-lookup.ts';
import type { CatalogContext } from '../state/session-context.ts';

/** Throws `SchemaMismatch` if the error of a write may come from a default that one of the tables no longer has. */
export function* checkOutdatedDefaults(
  ctx: CatalogContext,
  error: unknown,
  tables: readonly TableDescriptor[],
): Steps<void> {
  const state = error instanceof SqlError ? error.sqlState : undefined;
  if (state !== SQLSTATE.UNDEFINED_TABLE && state !== SQLSTATE.WRONG_OBJECT_TYPE) return;
  const uncommitted = new Set(ctx.block?.catalog.mark().changes.map(({ id }) => id));
  for (const table of tables) {
    const { id, version, columns } = table;
    if (isTemporary(table) || uncommitted.has(id)) continue;
    if (columns.every((column) => defaultSqlOf(column) === undefined)) continue;
    const newest = yield* withCatalog(ctx, (catalog) => catalog.newest.readById(id));
    if (newest?.version !== version) throw new SchemaMismatch(id, newest?.version ?? 0);
  }
}
