/** The functions of tablefunc compare values by their texts, and make the columns of their results from texts. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/array.ts';
import type { Datum } from '../../types/datum.ts';
import type { RecordField } from '../../types/sql-type.ts';
import { typeOid } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import type { EvalContext, TextRow } from '../eval-context.ts';

/** Texts that are missing are NULL; those that are too many are left out. */
export function rowOfTexts(
  fields: readonly RecordField[],
  texts: TextRow,
  ctx: EvalContext,
): Datum {
  return listArray(
    fields.map(({ type }, i) => {
      const text = texts[i] ?? null;
      return text === null ? null : decodeText(type, text, ctx);
    }),
  );
}

/** Whatever their lengths and precisions. */
export function isSameType(
  one: Pick<RecordField, 'type'>,
  other: Pick<RecordField, 'type'>,
): boolean {
  return typeOid(one.type) === typeOid(other.type);
}

/** Of the list of columns that a call has. */
export function wrongColumns(detail: string): SqlError {
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, 'invalid return type', { detail });
}
