/** The names and OIDs of the text search configurations and dictionaries that PostgreSQL ships. */

// prettier-ignore
const LANGUAGES = [
  'arabic', 'armenian', 'basque', 'catalan', 'danish', 'dutch', 'english', 'finnish', 'french', 'german', 'greek',
  'hindi', 'hungarian', 'indonesian', 'irish', 'italian', 'lithuanian', 'nepali', 'norwegian', 'portuguese',
  'romanian', 'russian', 'serbian', 'spanish', 'swedish', 'tamil', 'turkish', 'yiddish',
];
const FIRST_OID = 13_151;
export const DEFAULT_PARSER_OID = 3722;

export const SHIPPED_CONFIGURATIONS: ReadonlyMap<string, number> = new Map([
  ['simple', 3748],
  ...LANGUAGES.map((language, i) => [language, FIRST_OID + 2 * i + 1] as const),
]);

export const SHIPPED_DICTIONARIES: ReadonlyMap<string, number> = new Map([
  ['simple', 3765],
  ['unaccent', 13_300],
  ...LANGUAGES.map((language, i) => [`${language}_stem`, FIRST_OID + 2 * i] as const),
]);

/** The built-in objects, keyed by the OID of their alias type: `regconfig` or `regdictionary`. */
const BY_TYPE: ReadonlyMap<number, ReadonlyMap<string, number>> = new Map([
  [3734, SHIPPED_CONFIGURATIONS],
  [3769, SHIPPED_DICTIONARIES],
]);

/**
 * Matches a built-in name, optionally qualified with `pg_catalog`. `unaccent` can have any schema, because it is in its
 * extension's schema.
 */
const NAME =
  /^\s*(?:"?pg_catalog"?\.|(?:"(?:[^"]|"")+"|[^\s".]+)\.(?=unaccent\b))?(?:(\w+)|"(\w+)")\s*$/i;

/**
 * Resolves the name of a built-in configuration or dictionary without a catalog lookup. Returns undefined for any other
 * name.
 */
export function shippedOid(type: number, text: string): number | undefined {
  const oids = BY_TYPE.get(type);
  const [, plain, quoted = ''] = (oids && NAME.exec(text)) ?? [];
  return oids?.get(plain?.toLowerCase() ?? quoted);
}

export function shippedName(type: number, oid: number): string | undefined {
  return [...(BY_TYPE.get(type) ?? [])].find(([, each]) => each === oid)?.[0];
}
