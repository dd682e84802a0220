/** SET CONSTRAINTS. */
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartition } from '../../catalog/partitions/inheritance-tree.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TimedConstraint } from '../../exec/constraints/deferred-constraints.ts';
import type { SetConstraints } from '../../parser/ast/ast-statement.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { checkDeferred } from './deferred-checks.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { systemCatalog } from '../catalog/system-rows.ts';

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
    chosen = new Set(names.flatMap((name) => deferrableOids(schema, name, searchPath, isDeferred)));
  }
  block.deferred.set(chosen, isDeferred);
  if (!isDeferred) yield* checkDeferred(ctx, block, false);
  return 'SET CONSTRAINTS';
}

/**
 * Resolves a constraint name for SET CONSTRAINTS. Returns the OIDs of the deferrable constraints with that name in the
 * first schema that has any of that name.
 */
function deferrableOids(
  schema: SchemaSnapshot,
  { schema: wanted, name }: QualifiedName,
  searchPath: readonly string[],
  isDeferring: boolean,
): number[] {
  if (wanted !== undefined && schema.schemaOid(wanted) === 0) {
    throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${wanted}" does not exist`);
  }
  for (const place of wanted === undefined ? searchPath : [wanted]) {
    const found = schema.tables
      .filter((table) => table.schema === place && hasPartNamed(table, name))
      .flatMap(constraintsOf)
      .filter((constraint) => constraint.name === name);
    if (found.length === 0) continue;
    const deferrable = found.filter(({ timing }) => timing !== undefined);
    if (deferrable.length > 0 || !isDeferring)
      return withCopies(schema, deferrable).map(({ oid = 0 }) => oid);
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `constraint "${name}" is not deferrable`);
  }
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `constraint "${name}" does not exist`);
}

interface NamedConstraint extends TimedConstraint {
  readonly name: string;
  /** The OID by which copies in partitions refer to this constraint: that of its index or trigger, if it has one. */
  readonly objectOid: number | undefined;
  readonly parentOid?: number | undefined;
}

function hasPartNamed(table: TableDescriptor, name: string): boolean {
  const { foreignKeys, checks, triggers = [], primary, indexes } = table;
  const lists = [foreignKeys, checks, triggers, [primary], indexes];
  return lists.some((parts) => parts.some((part) => part.name === name));
}

function constraintsOf(table: TableDescriptor): NamedConstraint[] {
  return [
    ...table.foreignKeys.map((key) => ({ ...key, objectOid: key.oid })),
    ...table.checks.map(({ name }) => ({ name, objectOid: undefined })),
    ...(table.triggers ?? []).flatMap(({ name, constraint, oid: objectOid, parentOid }) =>
      constraint === undefined ? [] : { ...constraint, name, objectOid, parentOid },
    ),
    ...[table.primary, ...table.indexes]
      .filter((index) => index.isConstraint)
      .map((index) => ({ ...index, oid: index.constraintOid, objectOid: index.oid })),
  ];
}

/** Adds the copies that partitions have, at any depth, whatever their names and schemas. */
function withCopies(schema: SchemaSnapshot, named: readonly NamedConstraint[]): NamedConstraint[] {
  const copies = new Map<number | undefined, NamedConstraint[]>();
  for (const each of schema.tables.filter(isPartition).flatMap(constraintsOf)) {
    if (each.parentOid === undefined) continue;
    if (copies.get(each.parentOid)?.push(each) === undefined) copies.set(each.parentOid, [each]);
  }
  const all = [...named];
  // The list grows during the loop.
  for (const { objectOid } of all) all.push(...(copies.get(objectOid) ?? []));
  return all;
}
