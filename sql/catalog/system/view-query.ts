/** How a view of the system is written down: an expression for each column that has values, and where they come from. */
export interface ViewQuery {
  readonly columns: Readonly<Record<string, string>>;
  /** FROM and all that follows. */
  readonly from: string;
  /** Further rows, with the same columns. */
  readonly and?: ViewQuery;
  /** Its condition hides rows from the user, so the user's own conditions must run after it. */
  readonly isBarrier?: boolean;
}

export function viewSql({ columns, from, and }: ViewQuery): string {
  const items = Object.entries(columns).map(([name, sql]) => `${sql} AS "${name}"`);
  const query = `SELECT ${items.join(', ')} ${from}`;
  if (and === undefined) return query;
  const same = Object.keys(columns).map((name) => [name, and.columns[name] ?? 'NULL'] as const);
  return `${query} UNION ALL ${viewSql({ ...and, columns: Object.fromEntries(same) })}`;
}
