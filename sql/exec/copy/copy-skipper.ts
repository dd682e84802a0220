/** COPY's ON_ERROR ignore: skips, counts and reports the rows with a value that its type or domain rejects. */
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import { checkerOf } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { violationOf } from '../../functions/soft-errors.ts';
import { truncated, withCopyContext } from './copy-errors.ts';
import type { CopyRow } from './copy-input.ts';
import type { Skipping } from './copy-options.ts';

interface SkipperOptions extends Skipping {
  readonly table: string;
  /** The columns that COPY reads, in input order. */
  readonly columns: readonly ColumnDescriptor[];
  readonly evalContext: EvalContext;
  readonly notice: (message: string) => void;
}

const REASON = 'due to data type incompatibility';

export class RowSkipper {
  readonly #options: SkipperOptions;
  #count = 0;

  constructor(options: SkipperOptions) {
    this.#options = options;
  }

  /** Must run within an evaluation, because a domain's constraint may wait. */
  skips({ line, values, record }: CopyRow): boolean {
    const { table, columns, evalContext, notice, rowsMax, verbosity } = this.#options;
    const at = columns.findIndex(({ type }, i) => {
      const value = values[i];
      if (record?.marked?.includes(i) === true) return false;
      return value === undefined || violationOf(checkerOf(type), value, evalContext) !== undefined;
    });
    const name = columns[at]?.name;
    if (name === undefined) return false;
    const field = record?.fields[at] ?? null;
    const shown = field === null ? 'null input' : `"${truncated(field)}"`;
    if (verbosity === 'verbose')
      notice(`skipping row ${REASON} at line ${line} for column "${name}": ${shown}`);
    if (++this.#count <= rowsMax) return true;
    const error = new SqlError(
      '22P02',
      `skipped more than REJECT_LIMIT (${rowsMax}) rows ${REASON}`,
    );
    throw withCopyContext(table, error, `line ${line}, column ${name}: ${shown}`);
  }

  reportTotal(): void {
    if (this.#count === 0 || this.#options.verbosity === 'silent') return;
    this.#options.notice(
      `${this.#count} ${this.#count === 1 ? 'row was' : 'rows were'} skipped ${REASON}`,
    );
  }
}
