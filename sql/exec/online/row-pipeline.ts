/** Passes a row through all the conversions and checks that a statement applies to its table. */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import { containsNull } from '../tables/table-rewrite.ts';
import type { RowStep, TableWork } from './row-work.ts';

type Stage = (row: Row) => Row;

export class RowPipeline {
  readonly #stages: Stage[] = [];
  /** The violation of the earliest check that has failed. */
  #violation: { readonly position: number; readonly error: SqlError } | undefined;

  /** The results are rows of `target`. */
  constructor({ source, steps }: TableWork, target: TableDescriptor) {
    let layout = source;
    for (const [position, step] of steps.entries()) {
      this.#project(layout, step.table);
      this.#stages.push(
        step.kind === 'rewrite' ? conversionOf(step) : this.#checkOf(step.verify, position),
      );
      layout = step.kind === 'rewrite' ? step.to : step.table;
    }
    this.#project(layout, target);
  }

  /** Must run within `evaluating`. A failed conversion throws, but a failed check is kept for `throwViolation`. */
  apply(row: Row): Row {
    let result = row;
    for (const stage of this.#stages) result = stage(result);
    return result;
  }

  /** Within one transaction, the checks run after the indexes are filled. This gives the errors the same order. */
  throwViolation(): void {
    if (this.#violation !== undefined) throw this.#violation.error;
  }

  #checkOf(verify: (row: Row) => void, position: number): Stage {
    return (row) => {
      try {
        if (position < (this.#violation?.position ?? Infinity)) verify(row);
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        this.#violation = { position, error };
      }
      return row;
    };
  }

  /** Follows the columns that were added or dropped without a rewrite. */
  #project({ columns: from }: TableDescriptor, { columns: to }: TableDescriptor): void {
    if (from.length === to.length && to.every(({ id }, i) => from[i]?.id === id)) return;
    const sources = to.map(({ id, missing }) => ({
      at: from.findIndex((each) => each.id === id),
      missing,
    }));
    this.#stages.push((row) =>
      sources.map(({ at, missing }) => (at < 0 ? missing : (row[at] ?? null))),
    );
  }
}

function conversionOf({ to, change }: Extract<RowStep, { kind: 'rewrite' }>): Stage {
  const notNull = to.columns.flatMap((column, i) =>
    column.isNotNull && !column.isVirtual ? [{ column, i }] : [],
  );
  return (before) => {
    const row = change(before);
    for (const { column, i } of notNull) {
      if ((row[i] ?? null) === null) throw containsNull(to, column);
    }
    return row;
  };
}
