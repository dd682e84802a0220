/** Compiles the CHECK constraints of a table, once for each version of its descriptor. */
import {
  isImmutable,
  mayChangeSetting,
  looksUpObjectNames,
  mayWait,
  routinesCalledBy,
} from '../algebra/walk.ts';
import type { CheckDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { parseExpression } from '../parser/parse.ts';
import { maySeeWrites } from '../functions/value-checks.ts';
import type { Compiled } from './frame.ts';
import { bindRow, compileRow, ordinalsUsedBy } from './row-expressions.ts';

export interface TableCheck {
  readonly name: string;
  readonly condition: Compiled;
  /** True if the condition may wait, look up object names or change a setting. A row program cannot run it. */
  readonly needsSession?: boolean | undefined;
  /** True if the condition may call a volatile function, which must see all earlier rows of the statement. */
  readonly seesWrites?: boolean | undefined;
  /** The columns that a CHECK constraint uses. */
  readonly ordinals?: readonly number[] | undefined;
  /** True if every stored row meets the condition, so that it still holds after an update of other columns. */
  readonly isSettled?: boolean | undefined;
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

/** Whether a new row of one of the tables must be written before the next one is checked. */
export function checksSeeWrites(tables: readonly TableDescriptor[]): boolean {
  // A check without embedded objects calls no user's function, and need not be compiled for this.
  return tables.some((table) =>
    table.checks.some(
      (check) => check.types !== undefined && checkOf(table, check).seesWrites === true,
    ),
  );
}

export function checkOf(table: TableDescriptor, check: CheckDescriptor): TableCheck {
  const { name, sql } = check;
  let byName = compiled.get(table);
  if (byName === undefined) compiled.set(table, (byName = new Map<string, TableCheck>()));
  let known = byName.get(name);
  if (known === undefined) {
    const bound = bindRow(
      table,
      parseExpression(sql),
      { text: sql, isStored: true },
      'check constraints',
    );
    const { scalar } = bound;
    const needsSession = mayWait(scalar) || looksUpObjectNames(scalar) || mayChangeSetting(scalar);
    const isSettled = check.isNotValidated !== true && !needsSession && isImmutable(scalar);
    const ordinals = ordinalsUsedBy(bound);
    const seesWrites = routinesCalledBy(scalar).some(maySeeWrites);
    known = { name, condition: compileRow(bound), needsSession, seesWrites, ordinals, isSettled };
    byName.set(name, known);
  }
  return known;
}
