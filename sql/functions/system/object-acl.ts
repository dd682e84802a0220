/** `pg_get_acl`, which reads the privileges of any object from its system catalog. */
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { must } from '../../../base/assert.ts';
import { decodeText } from '../../types/text-format.ts';
import type { QueryingWork } from '../eval-context.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { arrayOf } from '../../types/type-registry.ts';
import { ACLITEM, INT4, OID } from '../../types/sql-type.ts';

const PG_CLASS = 1259;
/** The column with the privileges and its table, by the OID of the object's catalog. */
const ACL_COLUMNS: Readonly<Record<number, readonly [string, string]>> = {
  1213: ['spcacl', 'pg_tablespace'],
  1247: ['typacl', 'pg_type'],
  1255: ['proacl', 'pg_proc'],
  [PG_CLASS]: ['relacl', 'pg_class'],
  1262: ['datacl', 'pg_database'],
  2612: ['lanacl', 'pg_language'],
  2613: ['lomacl', 'pg_largeobject_metadata'],
  2615: ['nspacl', 'pg_namespace'],
  2995: ['lomacl', 'pg_largeobject_metadata'],
};
const ACL = must(arrayOf(ACLITEM));

function* aclText(catalog: number, object: number, column: number): QueryingWork<string | null> {
  const [acl, table] = ACL_COLUMNS[catalog] ?? [];
  if (table === undefined) return null;
  const is = 'OPERATOR(pg_catalog.=)';
  const { rows } = yield catalog === PG_CLASS && column !== 0
    ? `SELECT attacl FROM pg_catalog.pg_attribute WHERE attrelid ${is} '${object}' AND attnum ${is} ${column}`
    : `SELECT ${acl} FROM pg_catalog.${table} WHERE oid ${is} '${object}'`;
  return rows[0]?.[0] ?? null;
}

export const GET_ACL: FunctionEntry = entry(
  'pg_get_acl',
  [OID, OID, INT4],
  ACL,
  (catalog, object, column, ctx) => {
    const text = ctx.withQueries(() => aclText(catalog, object, column));
    return text === null ? null : (decodeText(ACL, text, ctx) as ArrayValue<string>);
  },
  { volatility: 'stable', asksForNames: true },
);
