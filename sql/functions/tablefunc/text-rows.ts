/** Helpers for the tablefunc functions, which compare values as text and build their result columns from text. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import type { RecordField } from '../../types/sql-type.ts';
import { typeOid } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import type { TextRow } from '../eval-context.ts';
import type { ReadContext } from '../../types/format-context.ts';

/** Parses texts into a row. Missing texts become NULL, and surplus texts are ignored. */
export function rowOfTexts(
  fields: readonly RecordField[],
  texts: TextRow,
  ctx: ReadContext,
): ArrayValue {
  return listArray(
    fields.map(({ type }, i) => {
      const text = texts[i] ?? null;
      return text === null ? null : decodeText(type, text, ctx);
    }),
  );
}

/** Returns true if two columns have the same type, ignoring modifiers such as length and precision. */
export function isSameType(
  one: Pick<RecordField, 'type'>,
  other: Pick<RecordField, 'type'>,
): boolean {
  return typeOid(one.type) === typeOid(other.type);
}

/** Returns the error for an invalid column definition list. */
export function wrongColumns(detail: string): SqlError {
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, 'invalid return type', { detail });
}
