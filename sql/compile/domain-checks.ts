/**
 * Checks domain constraints on rows that no bound expression has produced, such as those of COPY and of referential
 * actions.
 */
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { maySeeWrites } from '../functions/value-checks.ts';
import type { Row } from '../types/datum.ts';
import { checkerOf } from './row-expressions.ts';
import { isIdentical } from '../types/identity.ts';
import { fetched } from '../types/unfetched-value.ts';

interface RowCheck {
  readonly name: string;
  /** Throws if the column's value violates its domain. As in PostgreSQL, a value that an update keeps is not checked. */
  readonly holds: (row: Row, before?: Row) => true;
}

export function domainChecksOf({ columns }: TableDescriptor, ctx: EvalContext): RowCheck[] {
  return columns.flatMap(({ name, type }, ordinal) => {
    const check = checkerOf(type);
    if (check === undefined) return [];
    const holds = (row: Row, before?: Row): true => {
      const datum = row[ordinal] ?? null;
      if (before === undefined || !isIdentical(before[ordinal] ?? null, datum))
        check.run(fetched(datum), ctx);
      return true;
    };
    return [{ name, holds }];
  });
}

/** Whether the domain of a column may call a volatile function, which must see all earlier rows of the statement. */
export function domainsSeeWrites({ columns }: TableDescriptor): boolean {
  return columns.some(({ type }) => {
    const routine = checkerOf(type)?.routine;
    return routine !== undefined && maySeeWrites(routine);
  });
}
