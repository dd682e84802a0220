/** ABSENT ON NULL and WITH UNIQUE KEYS, for the constructors and the aggregates. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import type { SqlType } from '../../types/sql-type.ts';

export interface MemberRules {
  readonly isJsonb: boolean;
  readonly skipsNulls: boolean;
  readonly isUnique: boolean;
}

export function isJsonType({ name }: SqlType): boolean {
  return name === 'json' || name === 'jsonb';
}

export function duplicateKey(key?: string): SqlError {
  const shown = key === undefined ? '' : `: ${JSON.stringify(key)}`;
  return new SqlError(
    SQLSTATE.DUPLICATE_JSON_OBJECT_KEY_VALUE,
    `duplicate JSON object key value${shown}`,
  );
}

export function nullKey(): SqlError {
  return new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'null value not allowed for object key');
}

/** Returns a test of whether one object keeps a member. The key of a skipped member must be unique too. */
export function memberFilter({
  isJsonb,
  skipsNulls,
  isUnique,
}: MemberRules): (key: string, value: Datum, type: SqlType) => boolean {
  const keys = isUnique ? new Set<string>() : undefined;
  return (key, value, type) => {
    if (keys?.has(key) === true) throw duplicateKey(isJsonb ? undefined : key);
    keys?.add(key);
    if (!skipsNulls) return true;
    // As in PostgreSQL, a jsonb object also skips a JSON null.
    return (
      value !== null && !(isJsonb && isJsonType(type) && jsonReaderFor(type)(value).kind === 'null')
    );
  };
}
