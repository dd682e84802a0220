/** The catalog rows of the built-in access methods, languages and tablespaces. */
import { METHOD_OIDS } from '../tables/operator-classes.ts';
import { OWNER } from './oids.ts';
import type { SystemRow } from './system-row.ts';

export const DEFAULT_TABLESPACE = 1663;
export const LANGUAGE_OIDS = { internal: 12, sql: 14, plpgsql: 13563 } as const;

export function* accessMethodRows(): Iterable<SystemRow> {
  yield { oid: 2, amname: 'heap', amtype: 't' };
  for (const [amname, oid] of Object.entries(METHOD_OIDS)) yield { oid, amname, amtype: 'i' };
}

export function* languageRows(): Iterable<SystemRow> {
  for (const [lanname, oid] of Object.entries(LANGUAGE_OIDS)) {
    const [lanispl, lanpltrusted] = [lanname === 'plpgsql', lanname !== 'internal'];
    yield { oid, lanname, lanowner: OWNER, lanispl, lanpltrusted };
  }
}

export function* tablespaceRows(): Iterable<SystemRow> {
  yield { oid: DEFAULT_TABLESPACE, spcname: 'pg_default', spcowner: OWNER };
  yield { oid: 1664, spcname: 'pg_global', spcowner: OWNER };
}
