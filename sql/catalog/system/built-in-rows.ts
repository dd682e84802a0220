/** The rows of the built-in tablespaces, access methods and languages. */
import { functionOid } from './function-oids.ts';
import { OWNER } from './oids.ts';
import type { SystemRow } from './system-row.ts';
import { METHOD_OIDS } from '../tables/operator-classes.ts';
import { isVectorIndex } from '../tables/vector-indexes.ts';

export const DEFAULT_TABLESPACE = 1663;

export function* tablespaceRows(): Iterable<SystemRow> {
  yield { oid: DEFAULT_TABLESPACE, spcname: 'pg_default', spcowner: OWNER };
  yield { oid: 1664, spcname: 'pg_global', spcowner: OWNER };
}

export function* accessMethodRows(): Iterable<SystemRow> {
  yield { oid: 2, amname: 'heap', amtype: 't' };
  yield* indexMethodRows(false);
}

export const LANGUAGE_OIDS = { internal: 12, sql: 14, plpgsql: 13563 } as const;

/** Returns the OIDs of the functions, by column of `pg_language`. */
export function plpgsqlHandlers(): Readonly<Record<string, number>> {
  return {
    lanplcallfoid: functionOid('plpgsql_call_handler'),
    laninline: functionOid('plpgsql_inline_handler'),
    lanvalidator: functionOid('plpgsql_validator'),
  };
}

export function* languageRows(): Iterable<SystemRow> {
  for (const [lanname, oid] of Object.entries(LANGUAGE_OIDS)) {
    const [lanispl, lanpltrusted] = [lanname === 'plpgsql', lanname !== 'internal'];
    const handlers = lanispl && plpgsqlHandlers();
    yield { oid, lanname, lanowner: OWNER, lanispl, lanpltrusted, ...handlers };
  }
}

/** Lists the built-in methods, or those of the `vector` extension. */
export function* indexMethodRows(areOfVector: boolean): Iterable<SystemRow> {
  for (const [amname, oid] of Object.entries(METHOD_OIDS))
    if (isVectorIndex({ method: amname }) === areOfVector) yield { oid, amname, amtype: 'i' };
}
