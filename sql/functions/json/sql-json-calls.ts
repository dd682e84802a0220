/**
 * The internal functions behind the SQL/JSON syntax. They are not in `pg_proc`, and SQL cannot call them by name. A
 * name, the argument types and the options as JSON text determine an implementation, so a worker process can find it.
 */
import { must } from '../../../base/assert.ts';
import { invalidParameterValue } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { parseJson } from '../../types/json/json-document.ts';
import type { JsonDocument, JsonKind } from '../../types/json/json-document.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { ScalarImpl } from '../function-types.ts';
import { toJsonFor, toJsonbFor, toKeyFor } from './json-encode.ts';
import { duplicateKey, memberFilter, nullKey } from './json-members.ts';
import type { MemberRules } from './json-members.ts';
import { isDataError } from './path-values.ts';
import { pathQuery, tableRows } from './sql-json-queries.ts';

interface TestOptions {
  readonly itemType: 'value' | 'scalar' | 'array' | 'object';
  readonly isUnique: boolean;
}

function hasUniqueKeys(document: JsonDocument, node = 0): boolean {
  const kind = document.kindOf(node);
  if (kind !== 'array' && kind !== 'object') return true;
  const members = document.members(node);
  if (kind === 'array') return members.every((each) => hasUniqueKeys(document, each));
  const keys = new Set(members.map((each) => document.stringOf(each)));
  return keys.size === members.length && members.every((each) => hasUniqueKeys(document, each + 1));
}

function isJson({ itemType, isUnique }: TestOptions, [type]: readonly SqlType[]): ScalarImpl {
  const fits = (kind: JsonKind): boolean =>
    itemType === 'value' || itemType === (kind === 'array' || kind === 'object' ? kind : 'scalar');
  if (type?.name === 'jsonb') return ([value = null]) => fits(JsonbNode.of(value).kind);
  return ([text]) => {
    try {
      const document = parseJson(text as string, isUnique);
      return fits(document.kindOf(0)) && (!isUnique || hasUniqueKeys(document));
    } catch (error) {
      if (isDataError(error)) return false;
      throw error;
    }
  };
}

function uniqueJson(_options: object): ScalarImpl {
  return ([text = null]) => {
    if (hasUniqueKeys(parseJson(text as string))) return text;
    throw duplicateKey();
  };
}

function scalar(_options: object, [type]: readonly SqlType[]): ScalarImpl {
  const write = toJsonFor(must(type));
  return ([value = null], ctx) => write(value, ctx);
}

function array({ isJsonb, skipsNulls }: MemberRules, types: readonly SqlType[]): ScalarImpl {
  const elements = types.map((type, at) => ({
    at,
    json: toJsonFor(type),
    jsonb: toJsonbFor(type),
  }));
  return (args, ctx) => {
    const kept = skipsNulls ? elements.filter(({ at }) => args[at] !== null) : elements;
    if (!isJsonb) return `[${kept.map(({ at, json }) => json(args[at] ?? null, ctx)).join(', ')}]`;
    return JsonbWriter.make((out) =>
      out.array(kept.map(({ at, jsonb }) => jsonb(args[at] ?? null, ctx))),
    );
  };
}

/** The arguments alternate between keys and values. */
function object(rules: MemberRules, types: readonly SqlType[]): ScalarImpl {
  const pairs = types.flatMap((type, at) =>
    at % 2 === 0
      ? []
      : {
          at,
          type,
          key: toKeyFor(must(types[at - 1])),
          json: toJsonFor(type),
          jsonb: toJsonbFor(type),
        },
  );
  return (args, ctx) => {
    const keeps = memberFilter(rules);
    const members = pairs.flatMap((pair) => {
      const given: Datum = args[pair.at - 1] ?? null;
      const value = args[pair.at] ?? null;
      if (given === null && rules.isJsonb)
        throw invalidParameterValue(`argument ${pair.at}: key must not be null`);
      if (value === null && rules.skipsNulls && !rules.isUnique) return [];
      if (given === null) throw nullKey();
      const key = pair.key(given, ctx);
      return keeps(key, value, pair.type) ? { pair, key, value } : [];
    });
    if (rules.isJsonb)
      return JsonbWriter.make((out) =>
        out.object(members.map(({ pair, key, value }) => [key, pair.jsonb(value, ctx)])),
      );
    return `{${members.map(({ pair, key, value }) => `${JSON.stringify(key)} : ${pair.json(value, ctx)}`).join(', ')}}`;
  };
}

const CALLS = {
  IS_JSON: isJson,
  JSON: uniqueJson,
  JSON_SCALAR: scalar,
  JSON_ARRAY: array,
  JSON_OBJECT: object,
  JSON_EXISTS: pathQuery,
  JSON_VALUE: pathQuery,
  JSON_QUERY: pathQuery,
  JSON_TABLE: tableRows,
};

export type SqlJsonName = keyof typeof CALLS;
export type SqlJsonOptions<Name extends SqlJsonName> = Parameters<(typeof CALLS)[Name]>[0];

export function sqlJsonImpl(name: string, options: string, types: readonly SqlType[]): ScalarImpl {
  return CALLS[name as SqlJsonName](JSON.parse(options) as never, types);
}
