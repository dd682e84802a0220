/** Generates default names for constraints and indexes by PostgreSQL's rules: `t_a_key`, `t_pkey`, `t_a_b_idx1`. */
import { NAME_BYTES, truncateName } from '../../types/modules/strings.ts';

export interface NameParts {
  readonly table: string;
  readonly columns: readonly string[];
  readonly label: string;
}

/**
 * Returns `table_column_label`, truncated to the maximum name length. Every attempt after the first appends its number.
 */
export function candidateName({ table, columns, label }: NameParts, attempt: number): string {
  return fit(table, columns.join('_'), attempt === 0 ? label : `${label}${attempt}`);
}

/** Returns the first candidate name that is not in `taken`. */
export function chooseName(parts: NameParts, taken: ReadonlySet<string>): string {
  for (let attempt = 0; ; attempt++) {
    const name = candidateName(parts, attempt);
    if (!taken.has(name)) return name;
  }
}

function fit(table: string, columns: string, label: string): string {
  const room = NAME_BYTES - label.length - 1 - (columns === '' ? 0 : 1);
  let [a, b] = [Buffer.byteLength(table), Buffer.byteLength(columns)];
  // As PostgreSQL does, shorten the longer of the two parts first.
  while (a + b > room) {
    if (a > b) a--;
    else b--;
  }
  const head = truncateName(table, a);
  return columns === '' ? `${head}_${label}` : `${head}_${truncateName(columns, b)}_${label}`;
}
