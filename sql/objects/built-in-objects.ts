/** Looks up built-in objects by name, such as languages, tablespaces and access methods. */
import { CLASS } from '../catalog/system/oids.ts';
import { accessMethodRows, languageRows, tablespaceRows } from '../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { collationRows } from '../catalog/system/type-rows.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';

interface Kind {
  readonly catalog: number;
  readonly rows: () => Iterable<SystemRow>;
  readonly nameColumn: string;
  readonly shown?: string;
}

const LANGUAGE: Kind = {
  catalog: CLASS.language,
  rows: languageRows,
  nameColumn: 'lanname',
  shown: 'language',
};
/** Placeholder for an object kind that has no instances here, so that every lookup fails. */
const ABSENT: Kind = { catalog: 0, rows: () => [], nameColumn: '' };

const KINDS: Readonly<Record<string, Kind>> = {
  'access method': { catalog: CLASS.accessMethod, rows: accessMethodRows, nameColumn: 'amname' },
  collation: { catalog: CLASS.collation, rows: collationRows, nameColumn: 'collname' },
  language: LANGUAGE,
  'procedural language': LANGUAGE,
  tablespace: { catalog: CLASS.tablespace, rows: tablespaceRows, nameColumn: 'spcname' },
  conversion: ABSENT,
  'foreign data wrapper': { ...ABSENT, shown: 'foreign-data wrapper' },
  server: ABSENT,
  statistics: { ...ABSENT, shown: 'statistics object' },
  'text search configuration': ABSENT,
  'text search dictionary': ABSENT,
  'text search parser': ABSENT,
  'text search template': ABSENT,
};

/**
 * Looks up an object by kind and name. Returns undefined if the kind is not handled here. Throws 42704 if no such
 * object exists.
 */
export function namedObject(
  objectType: string,
  { name }: QualifiedName,
): { readonly catalog: number; readonly object: number } | undefined {
  const kind = KINDS[objectType];
  if (kind === undefined) return undefined;
  const { catalog, rows, nameColumn, shown = objectType } = kind;
  const found = [...rows()].find((row) => row[nameColumn] === name);
  if (found !== undefined) return { catalog, object: found.oid as number };
  const encoding = objectType === 'collation' ? ' for encoding "UTF8"' : '';
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${shown} "${name}"${encoding} does not exist`);
}
