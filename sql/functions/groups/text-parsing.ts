/**
 * Full-text search operators and functions that parse text with a configuration, and debugging functions such as
 * `ts_debug`.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { EMPTY_ARRAY, listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue, Value } from '../../types/datum.ts';
import type { JsonValue } from '../../types/json/json-document.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { quoted } from '../../types/json/jsonb-text.ts';
import { parseJsonb } from '../../types/json/jsonb-writer.ts';
import { TSQUERY, TSVECTOR } from '../../types/modules/text-search.ts';
import { DEFAULT_PARSER_OID } from '../../types/search/shipped.ts';
import { formatQuery } from '../../types/search/tsquery.ts';
import { queryOf } from '../../types/search/tsquery-parser.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  BOOL,
  JSON_TYPE,
  JSONB,
  OID,
  REGCONFIG,
  REGDICTIONARY,
  TEXT,
  recordOf,
} from '../../types/sql-type.ts';
import type { CatalogContext, SettingsContext, WaitContext } from '../eval-context.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { entry, setEntry } from '../function-entry.ts';
import type { Configuration } from '../search/configurations.ts';
import { lexize } from '../search/configurations.ts';
import { partsOfFilter, textsOfJson, vectorOfTexts } from '../search/documents.ts';
import { headlineOf } from '../search/headline.ts';
import { headlineOptions } from '../search/headline-options.ts';
import { configurationOf, currentConfiguration, dictionaryOf } from '../search/lookup.ts';
import { matchesVector } from '../search/matching.ts';
import { QUERY_READERS } from '../search/queries.ts';
import { KINDS_IN_ORDER, TOKEN_KINDS, tokensOf } from '../search/tokens.ts';
import { withoutAccents } from '../search/unaccent.ts';
import type { FunctionGroup } from './function-group.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { rewrittenByRules, wordCounts } from '../search/query-functions.ts';
import type { Implementation, ParameterList } from '../signature.ts';
import type { Volatility } from '../function-types.ts';
import { optional } from '../signature.ts';
import { infix } from '../operators/operator-entry.ts';

const STABLE = { volatility: 'stable' } as const;

function current(ctx: CatalogContext & SettingsContext): Configuration {
  return configurationOf(currentConfiguration(ctx), ctx);
}

/** Declares a function with and without a text search configuration as its first argument. */
function configured<A extends Value, R extends Value>(
  name: string,
  type: SqlType<A>,
  result: SqlType<R>,
  impl: (configuration: Configuration, value: A) => NoInfer<R>,
): FunctionEntry[] {
  return [
    entry(name, [REGCONFIG, type], result, (oid, value, ctx) =>
      impl(configurationOf(oid, ctx), value),
    ),
    entry(name, [type], result, (value, ctx) => impl(current(ctx), value), STABLE),
  ];
}

/** Builds the `ts_headline` overloads for a document type. `map` applies `change` to each string in a document. */
function headlines<T extends Value>(
  type: SqlType<T>,
  map: (document: T, change: (text: string) => string) => T,
): FunctionEntry[] {
  const headline = (configuration: Configuration, document: T, query: string, list = ''): T => {
    const options = headlineOptions(list);
    return map(document, (text) => headlineOf(configuration, text, queryOf(query), options));
  };
  const name = 'ts_headline';
  return [
    entry(name, [REGCONFIG, type, TSQUERY], type, (oid, document, query, ctx) =>
      headline(configurationOf(oid, ctx), document, query),
    ),
    entry(
      name,
      [type, TSQUERY],
      type,
      (document, query, ctx) => headline(current(ctx), document, query),
      STABLE,
    ),
    entry(name, [REGCONFIG, type, TSQUERY, TEXT], type, (oid, document, query, list, ctx) =>
      headline(configurationOf(oid, ctx), document, query, list),
    ),
    entry(
      name,
      [type, TSQUERY, TEXT],
      type,
      (document, query, list, ctx) => headline(current(ctx), document, query, list),
      STABLE,
    ),
  ];
}

function withStrings(value: JsonValue, change: (text: string) => string): string {
  if (value.kind === 'array') {
    return `[${Array.from(value.elements(), (each) => withStrings(each, change)).join()}]`;
  }
  if (value.kind === 'object') {
    const members = Array.from(value.entries(), ([key, member]) => {
      return `${quoted(key)}:${withStrings(member, change)}`;
    });
    return `{${members.join()}}`;
  }
  return value.kind === 'string' ? quoted(change(value.shown ?? '')) : (value.shown ?? 'null');
}

function ofJson(type: SqlType): FunctionEntry[] {
  const read = jsonReaderFor(type);
  const vectorOfJson = (
    configuration: Configuration,
    value: Value,
    filter?: Uint8Array,
  ): Uint8Array => {
    const parts = filter === undefined ? ['string'] : partsOfFilter(JsonbNode.of(filter));
    return vectorOfTexts(configuration, textsOfJson(read(value), parts), 1);
  };
  return [
    ...configured('to_tsvector', type, TSVECTOR, vectorOfJson),
    entry(
      `${type.name}_to_tsvector`,
      [REGCONFIG, type, JSONB],
      TSVECTOR,
      (oid, value, filter, ctx) => vectorOfJson(configurationOf(oid, ctx), value, filter),
    ),
    entry(
      `${type.name}_to_tsvector`,
      [type, JSONB],
      TSVECTOR,
      (value, filter, ctx) => vectorOfJson(current(ctx), value, filter),
      STABLE,
    ),
    ...headlines(type, (document, change) => {
      const text = withStrings(read(document), change);
      return type === JSONB ? parseJsonb(text) : text;
    }),
  ];
}

function lexemeDatum(lexeme: string | undefined): ArrayValue | null {
  if (lexeme === undefined) return null;
  return lexeme === '' ? EMPTY_ARRAY : listArray([lexeme]);
}

/**
 * Yields the rows of `ts_debug`. Each has a token, its type, the dictionaries consulted, the dictionary that recognized
 * it, and its lexemes.
 */
function* debugRows(configuration: Configuration, document: string): Iterable<ArrayValue> {
  for (const { kind, text } of tokensOf(document)) {
    const dictionaries = configuration[kind] ?? [];
    const recognizing = dictionaries.find((each) => lexize(each, text) !== undefined);
    const asked = listArray(dictionaries.map(({ oid }) => oid));
    const answer = [
      recognizing?.oid ?? null,
      lexemeDatum(recognizing && lexize(recognizing, text)),
    ];
    yield listArray([kind, TOKEN_KINDS[kind], text, asked, ...answer]);
  }
}

function rowsOf<const A extends ParameterList>(
  name: string,
  parameters: A,
  columns: string,
  rows: Implementation<A, Iterable<ArrayValue>>,
  volatility: Volatility = 'stable',
): SetEntry {
  return setEntry(name, parameters, recordOf(columns.split(' ').map(columnOfText)), rows, {
    volatility,
  });
}

const EXPLAINED =
  'alias:text description:text token:text dictionaries:regdictionary[] dictionary:regdictionary lexemes:text[]';

function checkParser(parser: string | number): void {
  if (parser === DEFAULT_PARSER_OID || /^(pg_catalog\.)?"?default"?$/i.test(String(parser))) return;
  throw new SqlError('42704', `text search parser "${parser}" does not exist`);
}

const SETS: readonly SetEntry[] = [
  rowsOf('ts_debug', [TEXT], EXPLAINED, (text, ctx) => debugRows(current(ctx), text)),
  rowsOf('ts_debug', [REGCONFIG, TEXT], EXPLAINED, (oid, text, ctx) =>
    debugRows(configurationOf(oid, ctx), text),
  ),
  ...[TEXT, OID].flatMap((type) => [
    rowsOf('ts_token_type', [type], 'tokid:int4 alias:text description:text', (parser) => {
      checkParser(parser);
      return KINDS_IN_ORDER.map((kind, i) => listArray([i + 1, kind, TOKEN_KINDS[kind]]));
    }),
    rowsOf('ts_parse', [type, TEXT], 'tokid:int4 token:text', (parser, document) => {
      checkParser(parser);
      return Array.from(tokensOf(document), ({ kind, text }) => {
        return listArray([KINDS_IN_ORDER.indexOf(kind) + 1, text]);
      });
    }),
  ]),
];

const WORD_COUNTS = rowsOf(
  'ts_stat',
  [TEXT, optional(TEXT)],
  'word:text ndoc:int4 nentry:int4',
  (query, weights, ctx) => ctx.withQueries(() => wordCounts(query, weights)),
  'volatile',
);

function rewriteByRules(datum: string, rules: string, ctx: WaitContext): string {
  const query = queryOf(datum);
  return formatQuery(query && ctx.withQueries(() => rewrittenByRules(query, rules)));
}

export const TEXT_PARSING_GROUP: FunctionGroup = {
  operators: [
    infix(
      '@@',
      [TEXT, TSQUERY, BOOL],
      (text, query, ctx) => {
        return matchesVector(vectorOfTexts(current(ctx), [text]), queryOf(query));
      },
      'stable',
    ),
    infix(
      '@@',
      [TEXT, TEXT, BOOL],
      (text, words, ctx) => {
        const query = QUERY_READERS.plainto_tsquery(current(ctx), words);
        return matchesVector(vectorOfTexts(current(ctx), [text]), query);
      },
      'stable',
    ),
  ],
  functions: [
    ...configured('to_tsvector', TEXT, TSVECTOR, (configuration, text) =>
      vectorOfTexts(configuration, [text]),
    ),
    ...Object.entries(QUERY_READERS).flatMap(([name, read]) =>
      configured(name, TEXT, TSQUERY, (configuration, text) =>
        formatQuery(read(configuration, text)),
      ),
    ),
    ...headlines(TEXT, (text, change) => change(text)),
    ...[JSON_TYPE, JSONB].flatMap(ofJson),
    entry('get_current_ts_config', [], REGCONFIG, (ctx) => currentConfiguration(ctx), STABLE),
    entry('ts_lexize', [REGDICTIONARY, TEXT], TEXT_ARRAY, (oid, text, ctx) =>
      lexemeDatum(lexize(dictionaryOf(oid, ctx), text)),
    ),
    entry('ts_rewrite', [TSQUERY, TEXT], TSQUERY, rewriteByRules, { volatility: 'volatile' }),
    entry('unaccent', [TEXT], TEXT, (text) => withoutAccents(text), STABLE),
    entry(
      'unaccent',
      [REGDICTIONARY, TEXT],
      TEXT,
      (oid, text, ctx) => lexize(dictionaryOf(oid, ctx), text) ?? text,
      STABLE,
    ),
  ],
  sets: [...SETS, WORD_COUNTS],
};
