/** The methods of SQL/JSON paths that convert an item to a number, a boolean or a string. */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { mustFindCast } from '../../types/casts/casts.ts';
import type { Datum } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import type { JsonbNode } from '../../types/json/jsonb-node.ts';
import { parseNumericModifier } from '../../types/modules/numeric.ts';
import { decimalOfBigint } from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { BOOL, INT4, INT8, NUMERIC, withModifier } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import { displayName } from '../../types/type-registry.ts';
import { PathTime } from './path-times.ts';
import {
  FALSE,
  PathFailure,
  TRUE,
  isDataError,
  numberNode,
  textNode,
  guarded,
} from './path-values.ts';
import type { PathValue } from './path-values.ts';

const TYPES = { bigint: INT8, integer: INT4, boolean: BOOL, decimal: NUMERIC, number: NUMERIC };

function fail(message: string): never {
  throw new PathFailure(new SqlError(SQLSTATE.NON_NUMERIC_SQL_JSON_ITEM, message));
}

/** `args` are the precision and scale of `.decimal()`. */
export function convertItem(
  name: keyof typeof TYPES | 'string',
  args: readonly string[],
  value: PathValue,
  ctx: ReadContext,
): JsonbNode {
  const method = `jsonpath item method .${name}()`;
  const wrongKind = (kinds: string): never =>
    fail(`${method} can only be applied to a ${kinds} value`);
  if (name === 'string') {
    if (value instanceof PathTime) return textNode(value.text);
    if (value.isContainer || value.kind === 'null')
      wrongKind('boolean, string, numeric, or datetime');
    return textNode(must(value.shown));
  }
  const kinds = name === 'boolean' ? 'boolean, string, or numeric' : 'string or numeric';
  if (value instanceof PathTime) return wrongKind(kinds);
  if (name === 'boolean' && (value.kind === 'true' || value.kind === 'false')) return value;
  if (value.kind !== 'string' && value.kind !== 'number') return wrongKind(kinds);
  const { text, kind } = value;
  const invalid = (): never =>
    fail(`argument "${text}" of ${method} is invalid for type ${displayName(TYPES[name])}`);
  const read = (type: SqlType, rounds = false): Datum => {
    try {
      return rounds
        ? mustFindCast(NUMERIC, type, 'explicit').apply(value.decimal, ctx)
        : decodeText(type, text, ctx);
    } catch (error) {
      if (isDataError(error)) return invalid();
      throw error;
    }
  };
  if (name === 'boolean') {
    if (text !== text.trim()) invalid();
    return (kind === 'number' ? read(INT4) !== 0 : read(BOOL) === true) ? TRUE : FALSE;
  }
  if (name === 'bigint' || name === 'integer')
    return numberNode(
      decimalOfBigint(BigInt(read(TYPES[name], kind === 'number') as number | bigint)),
    );
  const number = read(NUMERIC) as Decimal;
  if (number.kind !== 'finite') fail(`NaN or Infinity is not allowed for ${method}`);
  if (args.length === 0) return numberNode(number);
  const modifiers = args.map(Number);
  const wide = modifiers.findIndex((each) => each !== (each | 0));
  if (wide >= 0)
    fail(`${wide === 0 ? 'precision' : 'scale'} of ${method} is out of range for type integer`);
  return numberNode(
    read(
      withModifier(
        NUMERIC,
        guarded(() => parseNumericModifier(modifiers)),
      ),
    ) as Decimal,
  );
}
