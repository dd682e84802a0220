/** Compiles the CHECK constraints of a table, once for each version of its descriptor. */
import { isSettingChange, looksUpObjectNames, mayWait, someScalar } from '../algebra/walk.ts';
import type { CheckDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Compiled } from './frame.ts';
import { bindRow, compileRow } from './row-expressions.ts';

export interface TableCheck {
  readonly name: string;
  readonly condition: Compiled;
  /** True if the condition may wait, look up object names or change a setting. A row program cannot run it. */
  readonly needsSession?: boolean | undefined;
  /** True for the WITH CHECK OPTION condition of a view. `name` is then the view's name. */
  readonly isOfView?: boolean | undefined;
}

const compiled = new WeakMap<TableDescriptor, Map<string, TableCheck>>();

/** The constraints are sorted by name, because PostgreSQL reports the first violation in that order. */
export function checksOf(table: TableDescriptor): readonly TableCheck[] {
  const checks = table.checks
    .filter(({ isNotEnforced }) => !isNotEnforced)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return checks.map((check) => checkOf(table, check));
}

export function checkOf(table: TableDescriptor, { name, sql }: CheckDescriptor): TableCheck {
  let byName = compiled.get(table);
  if (byName === undefined) compiled.set(table, (byName = new Map<string, TableCheck>()));
  let known = byName.get(name);
  if (known === undefined) {
    const bound = bindRow(table, parseExpression(sql), sql, 'check constraints');
    const { scalar } = bound;
    const needsSession =
      mayWait(scalar) || looksUpObjectNames(scalar) || someScalar(scalar, isSettingChange);
    byName.set(name, (known = { name, condition: compileRow(bound), needsSession }));
  }
  return known;
}
