/** The initial database of a cluster, which cannot be dropped. */

/** OID of the initial database. It equals that of `postgres` in PostgreSQL. */
export const FIRST_DATABASE = 5;
/** The names by which the initial database is known. The catalogs show only the first. */
export const FIRST_DATABASE_NAMES = ['postgres', 'quorate'] as const;
