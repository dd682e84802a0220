/** SET CONSTRAINTS. */
import type { Steps } from '../../../src/base/steps.ts';
import type { SchemaSnapshot } from '../../introspection/schema-snapshot.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TimedConstraint } from '../../exec/deferred-constraints.ts';
import type { SetConstraints } from '../../parser/ast-statement.ts';
import type { QualifiedName } from '../../parser/ast.ts';
import { checkDeferred } from './deferred-checks.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../session-context.ts';
import { systemCatalog } from '../system-rows.ts';

export function* setConstraints(
  ctx: SessionContext,
  { names, isDeferred }: SetConstraints,
  sink: ResultSink,
): Steps<string> {
  const { block } = ctx;
  if (block === undefined) {
    const message = 'SET CONSTRAINTS can only be used in transaction blocks';
    ctx.notice(sink, { severity: 'WARNING', sqlState: '25P01', message });
    return 'SET CONSTRAINTS';
  }
  let chosen: Set<number> | undefined;
  if (names.length > 0) {
    const { schema } = yield* systemCatalog(ctx);
    const { searchPath } = ctx.settings.config;
    chosen = new Set(names.flatMap((name) => deferrableOids(schema, name, searchPath)));
  }
  block.deferred.set(chosen, isDeferred);
  if (!isDeferred) yield* checkDeferred(ctx, block, false);
  return 'SET CONSTRAINTS';
}

/** All of the name in the first schema that has any. */
function deferrableOids(
  schema: SchemaSnapshot,
  { schema: wanted, name }: QualifiedName,
  searchPath: readonly string[],
): number[] {
  if (wanted !== undefined && schema.schemaOid(wanted) === 0) {
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${wanted}" does not exist`);
  }
  for (const place of wanted === undefined ? searchPath : [wanted]) {
    const found = schema.tables
      .filter((table) => table.schema === place)
      .flatMap((table): (TimedConstraint & { readonly name: string })[] => [
        ...table.foreignKeys,
        ...table.checks,
        ...(table.triggers ?? []).flatMap(({ name: trigger, constraint }) => {
          return constraint === undefined ? [] : { ...constraint, name: trigger };
        }),
        ...[table.primary, ...table.indexes]
          .filter((index) => index.isConstraint)
          .map(({ name: index, constraintOid: oid, timing }) => ({ name: index, oid, timing })),
      ])
      .filter((constraint) => constraint.name === name);
    if (found.length === 0) continue;
    const deferrable = found.filter(({ timing }) => timing !== undefined);
    if (deferrable.length > 0) return deferrable.map(({ oid = 0 }) => oid);
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `constraint "${name}" is not deferrable`);
  }
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `constraint "${name}" does not exist`);
}
