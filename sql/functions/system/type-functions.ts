/** Functions about a type that is named at run time, such as `pg_input_is_valid`. */
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import {
  BOOL,
  INT4,
  REGTYPE,
  TEXT,
  recordOf,
  typeOid,
  withoutDomain,
} from '../../types/sql-type.ts';
import { isInvalidInput } from '../soft-errors.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { hasDomains } from '../../types/user-types.ts';
import { catalogNameOf, categoryOf } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';
import { listArray } from '../../types/arrays/array.ts';
import { decodeText } from '../../types/text-format.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';

const ERROR_INFO = recordOf(
  ['message', 'detail', 'hint', 'sql_error_code'].map((name) => ({ name, type: TEXT })),
);

function requireType(name: string, { objectNames }: EvalContext): SqlType {
  const type = objectNames.typeOfText(name);
  if (type === undefined) throw new SqlError('42704', `type "${name}" does not exist`);
  return type;
}

function inputError(text: string, given: string | SqlType, ctx: EvalContext): SqlError | undefined {
  const type = typeof given === 'string' ? requireType(given, ctx) : given;
  if (categoryOf(type) === 'P' && type.name !== 'void' && catalogNameOf(type) !== 'cstring') {
    throw notSupported(`cannot accept a value of type ${catalogNameOf(type)}`);
  }
  let value: Datum;
  try {
    value = decodeText(type, text, ctx);
  } catch (error) {
    if (isInvalidInput(error)) return error;
    throw error;
  }
  return hasDomains(type) ? ctx.domainViolation(type, value) : undefined;
}

export function inputErrorInfo(
  text: string,
  given: string | SqlType,
  ctx: EvalContext,
): ArrayValue {
  const { message, detail, hint, sqlState } = inputError(text, given, ctx) ?? {};
  return listArray([message, detail, hint, sqlState].map((field) => field ?? null));
}

export function isValidInput(text: string, given: string | SqlType, ctx: EvalContext): boolean {
  return inputError(text, given, ctx) === undefined;
}

function baseType(oid: number, { objectNames }: EvalContext): number | null {
  const type = objectNames.typeWithOid(oid);
  return type === undefined ? null : typeOid(withoutDomain(type));
}

function modifierOf(typeName: string, { objectNames }: EvalContext): number | null {
  const type = objectNames.typeOfText(typeName);
  if (type === undefined) return null;
  return type.domain === undefined ? type.modifier : -1;
}

const OF_CATALOG = { volatility: 'stable', asksForNames: true } as const;

export const TYPE_FUNCTIONS: readonly FunctionEntry[] = [
  entry('pg_input_is_valid', [TEXT, TEXT], BOOL, isValidInput, OF_CATALOG),
  entry('pg_input_error_info', [TEXT, TEXT], ERROR_INFO, inputErrorInfo, OF_CATALOG),
  entry('pg_basetype', [REGTYPE], REGTYPE, baseType, OF_CATALOG),
  entry('to_regtypemod', [TEXT], INT4, modifierOf, OF_CATALOG),
];
