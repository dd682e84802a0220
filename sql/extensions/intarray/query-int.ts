/** The type `query_int`, a Boolean condition on the elements of an array. Its datum is its canonical text. */
import { SqlError, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { ELEMENT_KEYS } from '../../functions/inverted/element-keys.ts';
import type { KeyRules } from '../../functions/inverted/key-query.ts';
import { ANY_VALUE, allOf, anyOf, hasAllKeys } from '../../functions/inverted/key-query.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { TypeModule } from '../../types/modules/type-module.ts';
import { withRecentResults } from '../../types/recent-values.ts';
import { foldQuery, parseBooleanQuery, printBooleanQuery } from '../boolean-query.ts';
import { extensionType } from '../extension.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A longer query does not narrow an index search, which nests as deeply as the query. */
const SEARCH_ITEMS_MAX = threshold('query-int.SEARCH_ITEMS_MAX', 500, 1);

export const parseIntQuery = withRecentResults(
  (text: string) =>
    parseBooleanQuery(text, (at) => {
      const digits = /^-?\d+/.exec(text.slice(at, at + 15))?.[0] ?? '';
      // As in PostgreSQL, a leading zero means an octal number.
      const value = Number.parseInt(digits, /^-?0/.test(digits) ? 8 : 10);
      if (value !== (value | 0)) throw syntaxError('syntax error');
      return [value | 0, at + digits.length];
    }),
  0,
);

function noBinaryFormat(direction: string): never {
  const message = `no binary ${direction} function available for type query_int`;
  throw new SqlError(SQLSTATE.UNDEFINED_FUNCTION, message);
}

export const QUERY_INT_TYPE: TypeModule<string> = {
  ...extensionType<string>('query_int', 6),
  category: 'U',
  representation: 'text',
  order: 'none',
  read: (text) => printBooleanQuery(parseIntQuery(text), String),
  print: (text) => text,
  receive: () => noBinaryFormat('input'),
  send: () => noBinaryFormat('output'),
};

/** The keys of any array, with support for `@@`. */
export const INTEGER_KEYS: KeyRules = {
  ...ELEMENT_KEYS,
  queryFor(symbol, type, other) {
    if (symbol !== '@@') return ELEMENT_KEYS.queryFor(symbol, type, other);
    const keysOf = ELEMENT_KEYS.keysFor(type);
    return (text) => {
      const query = parseIntQuery(text as string);
      if (query.length > SEARCH_ITEMS_MAX.value) return ANY_VALUE;
      return foldQuery(
        query,
        (element) => hasAllKeys(keysOf(listArray([element]))),
        () => ANY_VALUE,
        (a, b, operator) => (operator === '&' ? allOf : anyOf)([a, b]),
      );
    };
  },
};
