/**
 * Checks the EXECUTE privilege on the functions that run when a row is written: those in CHECK constraints, indexes,
 * generated columns and partition keys. These expressions are compiled once for all users, so the privilege is checked
 * on the writing statement instead.
 */
import { must } from '../../../base/assert.ts';
import { stepsOfChange } from '../../algebra/change-parts.ts';
import type { Rel } from '../../algebra/rel.ts';
import { relsIn } from '../../algebra/walk.ts';
import type { BindContext } from '../../binder/bind-context.ts';
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { usedOrdinals } from '../../catalog/tables/index-parts.ts';
import type { StoredExpression } from '../../routines/execute-checks.ts';
import { requireExecutePrivilege, routineIdsOf } from '../../routines/execute-checks.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { isPartitioned, tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import { typesOfIndex } from '../../catalog/types/embedded-types.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { columnNames } from '../../parser/ast/column-names.ts';
import { parseExpression } from '../../parser/parse.ts';

export function checkStoredCalls({ caller, catalog }: BindContext, rel: Rel): void {
  if (caller === undefined) return;
  for (const part of relsIn(rel)) {
    if (part.kind !== 'change') continue;
    const { change } = part;
    const target = change.kind === 'insert' ? change : change.scan;
    const expressions = stepsOfChange(change).flatMap((step) => {
      if (step.kind === 'insert') return expressionsOfWrite(target, caller);
      if (step.kind !== 'update') return [];
      const names = step.set.map(({ ordinal }) => must(target.table.columns[ordinal]).name);
      return expressionsOfWrite(target, caller, names);
    });
    for (const expression of expressions) {
      const routines = routineIdsOf(expression).map((id) => catalog.byId(id));
      for (const routine of routines) if (routine !== undefined) catalog.dependOn?.(routine);
      requireExecutePrivilege(expression, routines, caller);
    }
  }
}

export function expressionsOfIndex(index: IndexDescriptor): readonly StoredExpression[] {
  const ofColumns = index.columns.flatMap(({ expression }) => expression ?? []);
  return [...ofColumns, { sql: index.where, types: index.whereTypes }];
}

/**
 * Returns the stored expressions that a write evaluates. `updated` lists the columns that an update sets, and is
 * undefined for an insert.
 *
 * The rows may reach only some partitions or children, so their expressions are included only if the user owns them.
 * Skipping the owned ones too would let a role call any function from its own partition.
 */
export function expressionsOfWrite(
  target: { readonly table: TableDescriptor; readonly tree?: Member | undefined },
  user: RolePrivileges,
  updated?: readonly string[],
): readonly StoredExpression[] {
  const { table } = target;
  const members = updated === undefined && !isPartitioned(table) ? [] : tablesOf(target);
  const own = members.filter((each) => each.id !== table.id && user.owns(each));
  return [table, ...own].flatMap((each) => expressionsOfTable(each, updated));
}

function expressionsOfTable(
  table: TableDescriptor,
  updated: readonly string[] | undefined,
): readonly StoredExpression[] {
  const { checks, columns, indexes, family } = table;
  const isWritten = (ordinal: number): boolean => {
    const { name, generatedSql } = must(columns[ordinal]);
    if (updated === undefined || updated.includes(name)) return true;
    // A partition or child may have generated columns that its parent does not have.
    const sources = generatedSql === undefined ? [] : columnNames(parseExpression(generatedSql));
    return sources.some((source) => updated.includes(source));
  };
  const keys = [family?.key, ...(family?.places ?? []).map(({ key }) => key)];
  return [
    ...checks.map(({ types }) => ({ types })),
    ...columns
      .filter(
        (column, i) =>
          column.generatedSql !== undefined && column.defaultTypes !== undefined && isWritten(i),
      )
      .map(({ generatedSql, defaultTypes }) => ({ sql: generatedSql, types: defaultTypes })),
    ...indexes
      .filter((index) => typesOfIndex(index).length > 0)
      .filter((index) => updated === undefined || usedOrdinals(table, index).some(isWritten))
      .flatMap(expressionsOfIndex),
    ...keys.flatMap((key) => key?.columns ?? []).flatMap(({ expression }) => expression ?? []),
  ];
}
