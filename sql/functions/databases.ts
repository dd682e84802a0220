/** The database that a cluster begins with, and that cannot be dropped. */

/** Its OID, as that of `postgres` in PostgreSQL. */
export const FIRST_DATABASE = 5;
/** The catalogs show the first of them. */
export const FIRST_DATABASE_NAMES = ['postgres', 'quorate'] as const;
