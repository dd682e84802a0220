/**
 * SQL text to syntax trees. The only door to the grammar: errors are always `SqlError`, worded and placed as Postgres
 * words and places them, and a text of any size or nesting is either parsed or refused, in time linear in its length.
 */
import type { Expr } from './ast.ts';
import type { ParsedStatement } from './ast-statement.ts';
import { grammarChoices } from './choices.ts';
import { Grammar, STEP_TOKENS } from './grammar.ts';
import { scan, scanInParts } from './scanner.ts';
import { Parameter } from './tokens.ts';
import { SqlError, statementTooComplex } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Work } from '../../src/base/work.ts';
import { atOnce } from '../../src/base/work.ts';
import type { LongList, ParserInput } from './long-lists.ts';
import { findLongLists } from './long-lists.ts';
import type { SqlToken } from './tokens.ts';

let shared: Grammar | undefined;

function grammar(): Grammar {
  // Made at the first use: tools that never parse need not wait for it.
  shared ??= new Grammar({ choices: grammarChoices() });
  return shared;
}

/**
 * The statements of a Query message, in order; empty ones (`;;`, comments only) are left out. A syntax error anywhere
 * throws, and then none of the statements may run.
 */
export function parseStatements(text: string): ParsedStatement[] {
  return atOnce(parseInParts(text));
}

/** The same for a caller that can yield. It counts tokens. */
export function* parseInParts(text: string): Work<ParsedStatement[]> {
  const cutNames: string[] = [];
  const tokens = yield* scanInParts(text, (name, left) => {
    cutNames.push(`identifier "${name}" will be truncated to "${left}"`);
  });
  const lists = tokens.length > STEP_TOKENS ? yield* parseLongLists(text, tokens) : undefined;
  const input = { text, tokens, lists };
  const statements: ParsedStatement[] = [];
  for (let start = 0; start < tokens.length;) {
    if (start > 0) yield STEP_TOKENS;
    start = guarded(() => grammar().parseSomeStatements(input, start, statements));
  }
  const [first] = statements;
  if (first !== undefined && cutNames.length > 0) statements[0] = { ...first, cutNames };
  return statements;
}

function* parseLongLists(text: string, tokens: SqlToken[]): Work<ParserInput['lists']> {
  const lists = new Map<number, LongList>();
  const input = { text, tokens, lists };
  for (const list of yield* findLongLists(tokens)) {
    do yield STEP_TOKENS;
    while (guarded(() => grammar().parseSomeItems(input, list)));
    lists.set(list.start, list);
  }
  return lists;
}

/** An expression by itself: what `print.ts` stored for a CHECK or DEFAULT. */
export function parseExpression(text: string): Expr {
  return guarded(() => grammar().parseExpression(text, scan(text)));
}

/** 42P02 where the statement mentions its first parameter: for a message that brings no values. */
export function noParameter(text: string, { start, end }: ParsedStatement): SqlError {
  const token = scan(text).find(
    ({ tokenType, startOffset }) =>
      tokenType === Parameter && startOffset >= start && startOffset < end,
  );
  return new SqlError(
    SQLSTATE.UNDEFINED_PARAMETER,
    `there is no parameter ${token?.image ?? '$1'}`,
  ).at(text, token?.startOffset ?? start);
}

/** The nesting bound leaves stack enough at usual depths; a caller deep in its own stack gets the same answer. */
function guarded<Result>(parse: () => Result): Result {
  try {
    return parse();
  } catch (error) {
    if (error instanceof RangeError) throw statementTooComplex();
    throw error;
  }
}
