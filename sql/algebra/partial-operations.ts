/**
 * Finds the operations that can fail for some values, and that a query may therefore guard with a condition. Every
 * operation counts unless it is listed here as total, so an omission costs a rewrite and never adds an error. Resource
 * limits are ignored. Unlike `isLeakproof`, this is not a security check.
 */
import type { BinaryOperator } from '../functions/function-types.ts';
import type { Cast } from '../types/casts/casts.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import type { TypeName } from '../types/sql-type.ts';
import { isIntegerType } from '../types/sql-type.ts';
import { isLosslessCast, isWiderTime, withoutLosslessCasts } from './lossless-casts.ts';
import type { Rel } from './rel.ts';
import type { BinaryScalar, CallScalar, ColumnId, Scalar } from './scalar.ts';
import { columnsIn, freeColumns, inputsOf, operandsOf, scalarsOf } from './walk.ts';
import { TSVECTOR } from '../types/modules/text-search.ts';

const words = (list: string): ReadonlySet<string> => new Set(list.split(' '));

const STRINGS: readonly TypeName[] = ['text', 'varchar', 'bpchar', 'name', 'citext'];
const TOTAL_OPERATORS = words('@> <@ && ? ?| ?& ^@');
/** For `json`, these operators parse the text, and reject some of its escapes. */
const JSONB_ACCESSORS = words('-> ->> #> #>>');
/** Only the pattern can be invalid. */
const MATCHES = words('~ ~* !~ !~* ~~ ~~* !~~ !~~*');
const TOTAL_FUNCTIONS = words(
  'lower upper btrim ltrim rtrim left right replace reverse starts_with strpos md5 concat concat_ws ' +
    'char_length octet_length cardinality array_length jsonb_typeof now',
);
/** The internal functions that build a whole row and test it for NULL. */
const ROW_FUNCTIONS: ReadonlySet<string> = new Set([
  'row',
  'row if there',
  'row is null',
  'row is not null',
]);

/** Collects the columns whose values can make the expression fail. */
export function fallibleColumns(scalar: Scalar, into = new Set<ColumnId>()): Set<ColumnId> {
  // A scalar subquery fails if it finds a second row.
  if (scalar.kind === 'subquery' && (scalar.mode === 'scalar' || mayFailOnRows(scalar.query)))
    for (const id of freeColumns(scalar.query)) into.add(id);
  const operands = operandsOf(scalar);
  for (let i = 0; i < operands.length; i++) {
    const operand = operands[i] as Scalar;
    if (acceptsAll(scalar, i)) fallibleColumns(operand, into);
    else columnsIn(operand, into);
  }
  return into;
}

export function mayFailOn(scalar: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  return [...fallibleColumns(scalar)].some((id) => ids.has(id));
}

/** Unlike `fallibleColumns`, this includes the errors that depend on no row. */
export function mayFail(scalar: Scalar): boolean {
  if (scalar.kind === 'subquery' || (scalar.kind === 'call' && !isTotalCall(scalar))) return true;
  return operandsOf(scalar).some((operand, i) => !acceptsAll(scalar, i) || mayFail(operand));
}

/** Checks whether a relation could fail if it were computed for further rows, or for further outer values. */
export function mayFailOnRows(rel: Rel): boolean {
  const takesArguments = ['function', 'project set', 'limit'].includes(rel.kind);
  const columnsOf = takesArguments ? columnsIn : fallibleColumns;
  return (
    scalarsOf(rel).some((each) => columnsOf(each).size > 0) || inputsOf(rel).some(mayFailOnRows)
  );
}

/** Checks whether an operation accepts every value of its operand at `position`. */
function acceptsAll(scalar: Scalar, position: number): boolean {
  switch (scalar.kind) {
    case 'cast':
      return isTotalCast(scalar.cast);
    case 'call':
      return isTotalCall(scalar);
    case 'unary':
      return false;
    case 'binary':
      return isTotalOperator(scalar.operator, position) || isTotalDivision(scalar);
    case 'quantified':
      return isTotalOperator(scalar.operator, position);
    case 'chain':
      return scalar.steps.every(
        ({ operator, cast }) => isTotalOperator(operator, 1) && (!cast || isTotalCast(cast)),
      );
    default:
      // The other kinds only compare their operands, or choose one of them.
      return true;
  }
}

/** Recognizes `id % 10` and `cents / 100`. A divisor of -1 could overflow. */
function isTotalDivision({ operator, right }: BinaryScalar): boolean {
  const { symbol, leftType, rightType, impl, builtInImpl } = operator;
  if ((symbol !== '%' && symbol !== '/') || impl !== builtInImpl) return false;
  const divisor = withoutLosslessCasts(right);
  const areIntegers = isIntegerType(leftType) && isIntegerType(rightType);
  return areIntegers && divisor.kind === 'constant' && Number(divisor.value) > 0;
}

function isTotalCall({ fn, body }: CallScalar): boolean {
  if ((fn.routine ?? body) !== undefined) return false;
  return TOTAL_FUNCTIONS.has(fn.name) || ROW_FUNCTIONS.has(fn.name);
}

function isTotalCast(cast: Cast): boolean {
  const { from, to, isRelabel, context } = cast;
  if (isRelabel || isLosslessCast(cast)) return true;
  if (context === undefined || to.modifier >= 0) return false;
  return STRINGS.includes(to.name) || (to.name === 'date' && isWiderTime(to, from));
}

function isTotalOperator(
  { symbol, leftType, resultType }: BinaryOperator,
  position: number,
): boolean {
  if (MATCHES.has(symbol)) return position === 0;
  if (JSONB_ACCESSORS.has(symbol)) return leftType.name === 'jsonb';
  if (symbol === '||') return STRINGS.includes(resultType.name);
  if (symbol === '@@') return leftType.oid === TSVECTOR.oid;
  return COMPARISONS.has(symbol) || TOTAL_OPERATORS.has(symbol);
}
