/**
 * Full-text search operators and functions that parse text with a configuration, and debugging functions such as
 * `ts_debug`.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { EMPTY_ARRAY, listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { Datum } from '../../types/datum.ts';
import type { JsonValue } from '../../types/json/json-value.ts';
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
import type { EvalContext } from '../eval-context.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';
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
import type { SetEntry } from '../set-functions.ts';
import type { FunctionGroup } from './function-group.ts';
import { infix } from './function-group.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { rewrittenByRules, wordCounts } from '../search/query-functions.ts';

const STABLE = { volatility: 'stable' } as const;

function current(ctx: EvalContext): Configuration {
  return configurationOf(currentConfiguration(ctx), ctx);
}

/**
 * Builds two overloads: one takes a text search configuration as its first argument, and the other uses the session's
 * default.
 */
function configured(
  name: string,
  types: readonly SqlType[],
  result: SqlType,
  impl: (configuration: Configuration, args: readonly Datum[]) => Datum,
): FunctionEntry[] {
  return [
    entry(name, [REGCONFIG, ...types], result, ([oid, ...args], ctx) =>
      impl(configurationOf(oid, ctx), args),
    ),
    entry(name, types, result, (args, ctx) => impl(current(ctx), args), STABLE),
  ];
}

/** Builds the `ts_headline` overloads for a document type. `map` applies `change` to each string in a document. */
function headlines(
  type: SqlType,
  map: (document: Datum, change: (text: string) => string) => Datum,
): FunctionEntry[] {
  return [[], [TEXT]].flatMap((more) =>
    configured('ts_headline', [type, TSQUERY, ...more], type, (configuration, args) => {
      const [document = null, query, list = ''] = args;
      const options = headlineOptions(list as string);
      return map(document, (text) => headlineOf(configuration, text, queryOf(query), options));
    }),
  );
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
    [value = null, filter]: readonly Datum[],
  ): Datum => {
    const parts = filter === undefined ? ['string'] : partsOfFilter(JsonbNode.of(filter));
    return vectorOfTexts(configuration, textsOfJson(read(value), parts), 1);
  };
  return [
    ...configured('to_tsvector', [type], TSVECTOR, vectorOfJson),
    ...configured(`${type.name}_to_tsvector`, [type, JSONB], TSVECTOR, vectorOfJson),
    ...headlines(type, (document, change) => {
      const text = withStrings(read(document), change);
      return type === JSONB ? parseJsonb(text) : text;
    }),
  ];
}

function lexemeDatum(lexeme: string | undefined): Datum {
  if (lexeme === undefined) return null;
  return lexeme === '' ? EMPTY_ARRAY : listArray([lexeme]);
}

/**
 * Yields the rows of `ts_debug`. Each has a token, its type, the dictionaries consulted, the dictionary that recognized
 * it, and its lexemes.
 */
function* debugRows(configuration: Configuration, document: string): Iterable<Datum> {
  for (const { kind, text } of tokensOf(document)) {
    const dictionaries = configuration[kind] ?? [];
    const knowing = dictionaries.find((each) => lexize(each, text) !== undefined);
    const asked = listArray(dictionaries.map(({ oid }) => oid));
    const answer = [knowing?.oid ?? null, lexemeDatum(knowing && lexize(knowing, text))];
    yield listArray([kind, TOKEN_KINDS[kind], text, asked, ...answer]);
  }
}

function rowsOf(
  name: string,
  argTypes: readonly SqlType[],
  columns: string,
  rows: SetEntry['rows'],
): SetEntry {
  const resultType = recordOf(columns.split(' ').map(columnOfText));
  return { name, argTypes, resultType, volatility: 'stable', rows };
}

const EXPLAINED =
  'alias:text description:text token:text dictionaries:regdictionary[] dictionary:regdictionary lexemes:text[]';

function checkParser(parser: Datum | undefined): void {
  if (parser === DEFAULT_PARSER_OID || /^(pg_catalog\.)?"?default"?$/i.test(parser as string))
    return;
  throw new SqlError('42704', `text search parser "${parser as string}" does not exist`);
}

const SETS: readonly SetEntry[] = [
  rowsOf('ts_debug', [TEXT], EXPLAINED, ([text], ctx) => debugRows(current(ctx), text as string)),
  rowsOf('ts_debug', [REGCONFIG, TEXT], EXPLAINED, ([oid, text], ctx) =>
    debugRows(configurationOf(oid, ctx), text as string),
  ),
  ...[TEXT, OID].flatMap((type) => [
    rowsOf('ts_token_type', [type], 'tokid:int4 alias:text description:text', ([parser]) => {
      checkParser(parser);
      return KINDS_IN_ORDER.map((kind, i) => listArray([i + 1, kind, TOKEN_KINDS[kind]]));
    }),
    rowsOf('ts_parse', [type, TEXT], 'tokid:int4 token:text', ([parser, document]) => {
      checkParser(parser);
      return Array.from(tokensOf(document as string), ({ kind, text }) => {
        return listArray([KINDS_IN_ORDER.indexOf(kind) + 1, text]);
      });
    }),
  ]),
];

const WORD_COUNTS = [[TEXT], [TEXT, TEXT]].map((types): SetEntry => {
  const counted = rowsOf('ts_stat', types, 'word:text ndoc:int4 nentry:int4', (args, ctx) =>
    ctx.withQueries(() => wordCounts(args[0] as string, args[1] as string | undefined)),
  );
  return { ...counted, volatility: 'volatile' };
});

function rewriteByRules([datum, rules]: readonly Datum[], ctx: EvalContext): Datum {
  const query = queryOf(datum);
  return formatQuery(query && ctx.withQueries(() => rewrittenByRules(query, rules as string)));
}

export const TEXT_PARSING_GROUP: FunctionGroup = {
  operators: [
    infix(
      '@@',
      [TEXT, TSQUERY, BOOL],
      (text, query, ctx) => {
        return matchesVector(vectorOfTexts(current(ctx), [text as string]), queryOf(query));
      },
      'stable',
    ),
    infix(
      '@@',
      [TEXT, TEXT, BOOL],
      (text, words, ctx) => {
        const query = QUERY_READERS.plainto_tsquery(current(ctx), words as string);
        return matchesVector(vectorOfTexts(current(ctx), [text as string]), query);
      },
      'stable',
    ),
  ],
  functions: [
    ...configured('to_tsvector', [TEXT], TSVECTOR, (configuration, texts) =>
      vectorOfTexts(configuration, texts as readonly string[]),
    ),
    ...Object.entries(QUERY_READERS).flatMap(([name, read]) =>
      configured(name, [TEXT], TSQUERY, (configuration, [text]) =>
        formatQuery(read(configuration, text as string)),
      ),
    ),
    ...headlines(TEXT, (text, change) => change(text as string)),
    ...[JSON_TYPE, JSONB].flatMap(ofJson),
    entry('get_current_ts_config', [], REGCONFIG, (_, ctx) => currentConfiguration(ctx), STABLE),
    entry('ts_lexize', [REGDICTIONARY, TEXT], TEXT_ARRAY, ([oid, text], ctx) =>
      lexemeDatum(lexize(dictionaryOf(oid, ctx), text as string)),
    ),
    entry('ts_rewrite', [TSQUERY, TEXT], TSQUERY, rewriteByRules, { volatility: 'volatile' }),
    entry('unaccent', [TEXT], TEXT, ([text]) => withoutAccents(text as string), STABLE),
    entry(
      'unaccent',
      [REGDICTIONARY, TEXT],
      TEXT,
      ([oid, text = null], ctx) => lexize(dictionaryOf(oid, ctx), text as string) ?? text,
      STABLE,
    ),
  ],
  sets: [...SETS, ...WORD_COUNTS],
};
