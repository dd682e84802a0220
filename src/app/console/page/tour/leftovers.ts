/**
 * Removes what a tour has created. A page that is closing cannot wait for SQL, so it saves its leftovers in the
 * browser, and a later page removes them.
 */
import type { Login } from '../net/sql-session.ts';
import { SqlSession } from '../net/sql-session.ts';
import { storage } from '../parts/storage.ts';

const KEY_PREFIX = 'quorate-tour-';

export interface Leftovers {
  readonly database: string | undefined;
  readonly table: string;
  /** The statements that undo an unfinished step. */
  readonly cleanUps: readonly string[];
}

export function saveLeftovers(leftovers: Leftovers): void {
  storage()?.setItem(KEY_PREFIX + leftovers.table, JSON.stringify(leftovers));
}

export function savedLeftovers(): readonly Leftovers[] {
  return Object.entries<string>(storage() ?? {})
    .filter(([key]) => key.startsWith(KEY_PREFIX))
    .map(([, text]) => JSON.parse(text) as Leftovers);
}

/** Returns the message of the first statement that fails. The leftovers then stay saved. */
export async function removeLeftovers(
  { database, table, cleanUps }: Leftovers,
  login: Login,
): Promise<string | undefined> {
  const session = await SqlSession.open({ ...login, database });
  try {
    // Without the table, this may be another cluster on the same port, whose objects the tour did not create.
    const found = await session.query(`SELECT 1 WHERE to_regclass('${table}') IS NOT NULL`);
    let { error } = found;
    if (found.results[0]?.rows.length === 1) {
      for (const sql of [...cleanUps, `DROP TABLE IF EXISTS ${table}`]) {
        const done = await session.query(sql);
        error ??= done.error;
      }
    }
    if (error === undefined) storage()?.removeItem(KEY_PREFIX + table);
    return error?.message;
  } finally {
    session.close();
  }
}
