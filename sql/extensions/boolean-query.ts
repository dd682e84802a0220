/**
 * Boolean queries such as `a & !(b | c)`, which `ltxtquery` and `query_int` share. A query is a list in postfix order,
 * so no function here recurses, however deeply the text nests.
 */
import { must } from '../../base/assert.ts';
import { SqlError, syntaxError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';

type Operator = '!' | '&' | '|';
export type BooleanQuery<T> = readonly (Operator | { readonly operand: T })[];

const ITEMS_MAX = 32_767;
const PRECEDENCE = { '(': 0, '|': 1, '&': 2, '!': 3 };

/** `readOperand` returns the operand at an offset and the offset after it, or throws. */
export function parseBooleanQuery<T>(
  text: string,
  readOperand: (at: number) => readonly [T, number],
): BooleanQuery<T> {
  const items: BooleanQuery<T>[number][] = [];
  const pending: (Operator | '(')[] = [];
  const flush = (weakest: Operator): void => {
    while (PRECEDENCE[pending.at(-1) ?? '('] >= PRECEDENCE[weakest])
      items.push(pending.pop() as Operator);
  };
  let needsOperand = true;
  for (let at = 0; at < text.length || needsOperand;) {
    const char = text.charAt(at++);
    if (char === ' ' || (char >= '\t' && char <= '\r')) continue;
    if (needsOperand && (char === '!' || char === '(')) pending.push(char);
    else if (needsOperand) {
      const [operand, end] = readOperand(at - 1);
      items.push({ operand });
      [at, needsOperand] = [end, false];
    } else if (char === '&' || char === '|') {
      flush(char);
      pending.push(char);
      needsOperand = true;
    } else {
      flush('|');
      if (char !== ')' || pending.pop() !== '(') throw syntaxError('syntax error');
    }
    // The printed form adds at most one parenthesis for each operator, and must parse again.
    if (items.length > ITEMS_MAX || pending.length > 2 * ITEMS_MAX) throw tooComplex();
  }
  flush('|');
  if (pending.length > 0) throw syntaxError('syntax error');
  if (items.length > ITEMS_MAX) throw tooComplex();
  return items;
}

function tooComplex(): SqlError {
  const message = `number of query items exceeds the maximum allowed (${ITEMS_MAX})`;
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

export function foldQuery<T, R>(
  query: BooleanQuery<T>,
  ofOperand: (operand: T) => R,
  negate: (value: R) => R,
  combine: (left: R, right: R, operator: '&' | '|') => R,
): R {
  const stack: R[] = [];
  for (const item of query) {
    if (typeof item === 'object') stack.push(ofOperand(item.operand));
    else {
      const last = must(stack.pop());
      stack.push(item === '!' ? negate(last) : combine(must(stack.pop()), last, item));
    }
  }
  return must(stack[0]);
}

export function isSatisfied<T>(query: BooleanQuery<T>, has: (operand: T) => boolean): boolean {
  return foldQuery(
    query,
    has,
    (value) => !value,
    (a, b, operator) => (operator === '&' ? a && b : a || b),
  );
}

export function printBooleanQuery<T>(
  query: BooleanQuery<T>,
  print: (operand: T) => string,
): string {
  type Printed = readonly [text: string, operator?: Operator];
  const nested = ([text, operator]: Printed): string => (operator === '|' ? `( ${text} )` : text);
  return foldQuery<T, Printed>(
    query,
    (operand) => [print(operand)],
    ([text, operator]) => [operator === undefined ? `!${text}` : `!( ${text} )`, '!'],
    (a, b, operator) => [`${nested(a)} ${operator} ${nested(b)}`, operator],
  )[0];
}
