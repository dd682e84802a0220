/** Names that the server chooses, as Postgres chooses them: `t_a_key`, `t_pkey`, `t_a_b_idx1`. */
const NAME_LENGTH_MAX = 63;

export interface NameParts {
  readonly table: string;
  readonly columns: readonly string[];
  readonly label: string;
}

/** `table_column_label`, shortened to fit. Every attempt but the first adds its number. */
export function candidateName({ table, columns, label }: NameParts, attempt: number): string {
  return fit(table, columns.join('_'), attempt === 0 ? label : `${label}${attempt}`);
}

/** The first candidate that is not taken. */
export function chooseName(parts: NameParts, taken: ReadonlySet<string>): string {
  for (let attempt = 0; ; attempt++) {
    const name = candidateName(parts, attempt);
    if (!taken.has(name)) return name;
  }
}

function fit(table: string, columns: string, label: string): string {
  const room = NAME_LENGTH_MAX - label.length - 1 - (columns === '' ? 0 : 1);
  let [a, b] = [table.length, columns.length];
  // Postgres takes from the longer of the two.
  while (a + b > room) {
    if (a > b) a--;
    else b--;
  }
  const head = columns === '' ? table.slice(0, a) : `${table.slice(0, a)}_${columns.slice(0, b)}`;
  return `${head}_${label}`;
}
