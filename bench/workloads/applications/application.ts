/**
 * An application workload: a schema with its data, pgbench scripts with the statements that an ORM would send, and the
 * checks that the data must pass afterward. The same SQL runs on Quorate and on PostgreSQL.
 */
import type { Session } from '../../workload.ts';
import { scalar } from '../support.ts';

export interface Application {
  readonly name: string;
  readonly tables: readonly string[];
  /** Statements that fill the tables and then create the secondary indexes. */
  readonly data: readonly string[];
  readonly scripts: readonly Script[];
  /** Queries that count the rows that violate an invariant. */
  readonly invariants: readonly (readonly [description: string, sql: string])[];
}

export interface Script {
  readonly name: string;
  /** The script in pgbench's syntax. */
  readonly text: string;
  readonly isReadOnly?: true;
  readonly total?: Total;
}

/** A number in the database that only one script changes. It reveals lost and duplicated writes. */
interface Total {
  readonly of: string;
  readonly sql: string;
  readonly loaded: number;
  /** What a successful run adds. The default is 1. */
  readonly perSuccess?: number;
  /** The most that a failed run adds. The default is 0, as for a script that is a single transaction. */
  readonly perFailureMax?: number;
}

/** The runs of one script since the data was loaded, including those of warm-ups. */
export interface Runs {
  readonly succeeded: number;
  readonly failed: number;
}

/** Returns one sentence per violation. A script's total is checked only if `runs` has an entry for the script. */
export async function checkApplication(
  session: Session,
  { invariants }: Pick<Application, 'invariants'>,
  runs: ReadonlyMap<Script, Runs>,
): Promise<string[]> {
  const numberOf = async (sql: string) => Number.parseFloat(await scalar(session, sql));
  const violations: string[] = [];
  for (const [description, sql] of invariants) {
    const rows = await numberOf(sql);
    if (rows !== 0) violations.push(`the check "${description}" failed for ${rows} of the rows`);
  }
  for (const [{ total }, { succeeded, failed }] of runs) {
    if (total === undefined) continue;
    const min = total.loaded + succeeded * (total.perSuccess ?? 1);
    const max = min + failed * (total.perFailureMax ?? 0);
    const found = await numberOf(total.sql);
    if (found >= min && found <= max) continue;
    const expected = min === max ? String(min) : `${min} to ${max}`;
    violations.push(`the number of ${total.of} is ${found}, but should be ${expected}`);
  }
  return violations;
}
