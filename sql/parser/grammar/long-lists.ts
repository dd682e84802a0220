/**
 * Finds the long lists of a text: the rows of VALUES, and the items of `IN (...)` and `ARRAY[...]`. A grammar rule cannot
 * yield, so these lists are parsed ahead, a few items at a time. The rule that reaches such a list takes the finished
 * items and parses the rest. An item that cannot be parsed ahead is left to that rule, which reports the error.
 */
import type { Work } from '../../../base/work.ts';
import { inParts } from '../../../base/work.ts';
import type { Expr } from '../ast/ast.ts';
import type { SqlToken } from '../lexer/tokens.ts';
import * as T from '../lexer/tokens.ts';
import { K } from '../lexer/tokens.ts';
import { threshold } from '../../../base/thresholds.ts';

const LONG_ITEMS = threshold('long-lists.LONG_ITEMS', 64, 2);

export interface LongList {
  /** Index of the first token of the first item. */
  readonly start: number;
  readonly isOfRows: boolean;
  /** The items that have been parsed ahead. Only one of `rows` and `expressions` is used, depending on `isOfRows`. */
  readonly rows: Expr[][];
  readonly expressions: Expr[];
  /** Index of the first token of the first item that has not been parsed yet. */
  next: number;
  /** Highest `$n` and greatest tree height among the items parsed ahead. */
  parameterCount: number;
  height: number;
}

/** A text with its tokens, and its long lists by `start`. */
export interface ParserInput {
  readonly text: string;
  readonly tokens: SqlToken[];
  readonly lists?: ReadonlyMap<number, LongList> | undefined;
}

/** One level of parentheses or brackets. `start` is -1 if no list has begun at this level. */
interface Level {
  start: number;
  isOfRows: boolean;
  commas: number;
}

/** Finds the long lists. A nested list comes before the list that contains it. */
export function* findLongLists(tokens: readonly SqlToken[]): Work<LongList[]> {
  const lists: LongList[] = [];
  const around: Level[] = [];
  let level: Level = { start: -1, isOfRows: false, commas: 0 };
  const visit = (at: number): void => {
    const type = tokens[at]?.tokenType;
    if (type === T.LeftParen || type === T.LeftBracket) {
      // Skip `ARRAY[[1], [2]]`. Its items are not expressions, so parsing them ahead would only raise a syntax error,
      // whose position is slow to compute.
      const isList =
        tokens[at - 1]?.tokenType === (type === T.LeftParen ? K.in : K.array) &&
        tokens[at + 1]?.tokenType !== T.LeftBracket;
      around.push(level);
      level = { start: isList ? at + 1 : -1, isOfRows: false, commas: 0 };
    } else if (type === T.RightParen || type === T.RightBracket) level = around.pop() ?? level;
    else if (type === K.values) level = { start: at + 1, isOfRows: true, commas: 0 };
    else if (type === T.Semicolon || type === K.select) level.start = -1;
    else if (type === T.Comma && ++level.commas === LONG_ITEMS.value && level.start >= 0) {
      const { start, isOfRows } = level;
      lists.push({
        start,
        isOfRows,
        rows: [],
        expressions: [],
        next: start,
        parameterCount: 0,
        height: 0,
      });
    }
  };
  yield* inParts(tokens.length, (from, to) => {
    for (let at = from; at < to; at++) visit(at);
  });
  return lists.sort((a, b) => b.start - a.start);
}
