/**
 * Binds a query that tests one row against a table's row security policies, for code that reads and writes the table
 * without SQL. The query does not read the table, so it needs no privilege on it.
 */
import type { Rel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { BindContext } from '../bind-context.ts';
import { and } from '../expressions/predicates.ts';
import type { Command } from './access-log.ts';
import { policiesOn } from './row-security.ts';

/**
 * The statement's parameters are the row's columns. The result has one row if a `command` with RETURNING could act on
 * that row, and none otherwise.
 */
export function bindPolicyProbe(ctx: BindContext, table: TableDescriptor, command: Command): Rel {
  const columns = table.columns.map(({ name, type }) => ctx.newColumn(name, type));
  const values = columns.map(({ type }, index): Scalar => ({ kind: 'parameter', type, index }));
  const input: Rel = { kind: 'values', columns, rows: [values] };
  const policies = policiesOn(ctx, { table, columns });
  if (policies === undefined) return input;
  const isWritten = command === 'insert' || command === 'update';
  const checks = isWritten ? policies.checksOf(command, false) : [];
  const visible = policies.visibleTo(command === 'insert' ? ['select'] : [command, 'select']);
  const condition = and([visible, ...checks.map((check) => check.condition)]);
  return { kind: 'filter', input, condition };
}
