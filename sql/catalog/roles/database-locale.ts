/** The locale of a database, and the default collation that follows from it. */
import { isCodePointLocale } from '../types/collations.ts';
import { databaseWithOid, describedDatabase } from './databases.ts';
import type { DatabaseLocale, RolesDescriptor } from './roles-descriptor.ts';
import type { Collation } from '../../types/text/collation.ts';
import { DEFAULT_COLLATION_OID } from '../../types/text/collation.ts';

/** The locale of a database that has recorded none. Text sorts by code point, and character classes follow Unicode. */
export const INITIAL_LOCALE: DatabaseLocale = {
  provider: 'libc',
  collate: 'C.UTF-8',
  ctype: 'C.UTF-8',
};

/** Returns undefined for code point order. */
export function defaultCollationOf({ provider, collate, ctype, name } = INITIAL_LOCALE):
  | Collation
  | undefined {
  const named = { oid: DEFAULT_COLLATION_OID, schema: 'pg_catalog', name: 'default' };
  if (provider === 'icu') return { ...named, locale: name };
  if (provider === 'builtin')
    return name === 'C.UTF-8' ? undefined : { ...named, provider, ctype: name };
  return isCodePointLocale(collate) ? undefined : { ...named, provider, locale: collate, ctype };
}

/** Returns the locale of the database that `roles` describes, if it has recorded one. */
export function localeOfDatabase(roles: RolesDescriptor): DatabaseLocale | undefined {
  return databaseWithOid(roles, describedDatabase(roles))?.locale;
}

const defaults = new WeakMap<RolesDescriptor, Collation | undefined>();

export function defaultCollationIn(roles: RolesDescriptor): Collation | undefined {
  if (!defaults.has(roles)) defaults.set(roles, defaultCollationOf(localeOfDatabase(roles)));
  return defaults.get(roles);
}
