/** Parses and prints relation names inside strings, as `nextval` and `regclass` take them: `s`, `public.s`, `"S"`. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr, StringLiteral } from '../ast/ast.ts';
import { splitNames } from './name-lists.ts';
import { quoteIdentifier } from '../print/print.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The functions whose first argument names a sequence. */
export const SEQUENCE_FUNCTIONS: ReadonlySet<string> = new Set(['nextval', 'currval', 'setval']);

/**
 * Parses the name of a relation, or of another object that belongs to a schema. A database name in front of the schema
 * is checked with `isCurrentDatabase`, if that is given.
 */
export function relationOfText(
  text: string,
  isCurrentDatabase?: (name: string) => boolean | undefined,
): { schema: string | undefined; name: string } {
  const parts = partsOf(text);
  if (parts.length > 3) {
    const message = `improper relation name (too many dotted names): ${parts.join('.')}`;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
  }
  const name = parts.at(-1);
  const schema = parts.at(-2);
  const database = parts.at(-3);
  if (name === undefined) throw invalidName();
  if (database !== undefined && isCurrentDatabase?.(database) === false) {
    throw notSupported(`cross-database references are not implemented: "${parts.join('.')}"`);
  }
  return { schema, name };
}

const CACHED_LENGTH_MAX = threshold('relation-names.CACHED_LENGTH_MAX', 256, 2);
/** Every insert into a table with a serial column parses the name of its sequence. */
const parsed = new ProcessCache<readonly string[]>();

function partsOf(text: string): readonly string[] {
  if (text.length > CACHED_LENGTH_MAX.value) return splitNames(text, '.') ?? [];
  let parts = parsed.get(text);
  if (parts === undefined) {
    // The text may be a slice that keeps a long statement alive, so the cache gets a copy.
    const copy = ` ${text}`.slice(1);
    parsed.set(copy, (parts = splitNames(copy, '.') ?? []));
  }
  return parts;
}

/** Parses a name that cannot be qualified, such as that of a schema or role. */
export function simpleNameOfText(text: string): string {
  const [name, other] = splitNames(text, '.') ?? [];
  if (name === undefined || other !== undefined) throw invalidName();
  return name;
}

/** Splits the text of a `regprocedure` into the function's name and the names of its argument types. */
export function signatureOfText(text: string): { name: string; types: readonly string[] } {
  const [, name, list = ''] = /^((?:"[^"]*"|[^("])+)\((.*)\)$/s.exec(text.trim()) ?? [];
  if (name === undefined) {
    throw new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, 'expected a left parenthesis');
  }
  // Do not split at commas inside parentheses, as in `numeric(3,2), text`.
  const types = list.trim() === '' ? [] : list.split(/,(?![^(]{0,100}\))/);
  return { name: name.trimEnd(), types: types.map((each) => each.trim()) };
}

/** Splits the text of a `regoper` or `regoperator`. The symbol is empty if the text is malformed. */
export function operatorOfText(text: string): {
  schema: string | undefined;
  symbol: string;
  types: readonly string[] | undefined;
} {
  const [, home, symbol = '', list] =
    /^(?:(.{1,300})\.)?([^\s\w(]+)\s*(?:\((.*)\))?$/s.exec(text.trim()) ?? [];
  const schema = home === undefined ? undefined : relationOfText(home).name;
  return { schema, symbol, types: list?.split(',').map((each) => each.trim()) };
}

/** Returns the name as error messages show it, without quotes: `"My Table"` becomes `My Table`. */
export function plainName(text: string): string {
  const { schema, name } = relationOfText(text);
  return schema === undefined ? name : `${schema}.${name}`;
}

function invalidName(): SqlError {
  return new SqlError(SQLSTATE.INVALID_NAME, 'invalid name syntax');
}

export function fullName({ schema, name }: { schema: string; name: string }): string {
  return `${quoteIdentifier(schema)}.${quoteIdentifier(name)}`;
}

/** Returns the string literal of `'name'::regclass`, or undefined for any other syntax tree node. */
export function regclassLiteral(node: object): StringLiteral | undefined {
  const expr = node as Expr;
  if (expr.kind !== 'cast' || expr.operand.kind !== 'string') return undefined;
  return expr.type.name === 'regclass' && expr.type.arrayDimensions === 0
    ? expr.operand
    : undefined;
}
