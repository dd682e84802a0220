/** Functions that build json and jsonb from other SQL values. */
import { must } from '../../../base/assert.ts';
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue, Datum, Value } from '../../types/datum.ts';
import type { JsonbEntry } from '../../types/json/jsonb-writer.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import { BOOL, JSONB, JSON_TYPE, RECORD } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { nullKey } from './json-members.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { jsonString, toJsonFor, toJsonbFor, toKeyFor } from './json-encode.ts';
import { optional, variadic } from '../signature.ts';
import type { FormatContext } from '../../types/format-context.ts';

const ANY = { isStrict: false, volatility: 'stable' } as const;
const STABLE = { volatility: 'stable' } as const;

/**
 * Builds two overloads: one takes only the value, and the other also takes a flag that puts line feeds between
 * top-level members.
 */
function prettyEntry(name: string, type: DeclaredType): FunctionEntry {
  return typedEntry(
    name,
    [type, optional(BOOL)],
    JSON_TYPE,
    ([of]) => {
      const plain = toJsonFor(of);
      const pretty = toJsonFor(of, ',\n ');
      return (value, isPretty, ctx) => (isPretty === true ? pretty : plain)(value, ctx);
    },
    STABLE,
  );
}

type Build<T> = (values: readonly Datum[], ctx: FormatContext) => T;
type BuildFor<T> = (types: readonly SqlType[]) => Build<T>;

/** Builds the overloads of a variadic function that accepts any number of arguments, including none. */
function variadicOverloads<T extends Value>(
  name: string,
  result: SqlType<T>,
  buildFor: BuildFor<NoInfer<T>>,
): FunctionEntry[] {
  return [
    entry(name, [], result, (ctx) => buildFor([])([], ctx), ANY),
    typedEntry(name, [variadic('any')], result, buildFor, ANY),
  ];
}

/** Returns the key and value converters for arguments that alternate between keys and values. */
function pairsOf<T>(
  name: string,
  types: readonly SqlType[],
  toValue: (type: SqlType) => T,
): readonly { readonly key: ReturnType<typeof toKeyFor>; readonly value: T }[] {
  if (types.length % 2 !== 0) {
    throw invalidParameterValue('argument list must have even number of elements', {
      hint: `The arguments of ${name}() must consist of alternating keys and values.`,
    });
  }
  return Array.from({ length: types.length / 2 }, (_, i) => {
    return { key: toKeyFor(must(types[i * 2])), value: toValue(must(types[i * 2 + 1])) };
  });
}

/**
 * Defers `implFor` to the first call, so that invalid argument types raise their error at execution instead of at
 * binding.
 */
function lazily<T>(implFor: BuildFor<T>): BuildFor<T> {
  return (types) => {
    let impl: Build<T> | undefined;
    return (args, ctx) => (impl ??= implFor(types))(args, ctx);
  };
}

const buildObject = lazily((types) => {
  const pairs = pairsOf('json_build_object', types, (type) => toJsonFor(type));
  return (args, ctx) => {
    const members = pairs.map(({ key, value }, i) => {
      const name = args[i * 2] ?? null;
      if (name === null) {
        throw invalidParameterValue(`argument ${i * 2 + 1} cannot be null`, {
          hint: 'Object keys should be text.',
        });
      }
      return `${jsonString(key(name, ctx))} : ${value(args[i * 2 + 1] ?? null, ctx)}`;
    });
    return `{${members.join(', ')}}`;
  };
});

const buildObjectb = lazily((types) => {
  const pairs = pairsOf('jsonb_build_object', types, toJsonbFor);
  return (args, ctx) => {
    const entries = pairs.map(({ key, value }, i): JsonbEntry => {
      const name = args[i * 2] ?? null;
      if (name === null) throw invalidParameterValue(`argument ${i * 2 + 1}: key must not be null`);
      return [key(name, ctx), value(args[i * 2 + 1] ?? null, ctx)];
    });
    return JsonbWriter.make((out) => out.object(entries));
  };
});

function buildArray(types: readonly SqlType[]): Build<string> {
  const values = types.map((type) => toJsonFor(type));
  return (args, ctx) => `[${values.map((value, i) => value(args[i] ?? null, ctx)).join(', ')}]`;
}

function buildArrayb(types: readonly SqlType[]): Build<Uint8Array> {
  const values = types.map(toJsonbFor);
  return (args, ctx) => {
    const elements = values.map((value, i) => value(args[i] ?? null, ctx));
    return JsonbWriter.make((out) => out.array(elements));
  };
}

type TextPair = readonly [string, string | null];

type Texts = ArrayValue<string | null>;

/**
 * Extracts the key-value pairs for `json_object`. The input is one array of alternating keys and values, one two-column
 * array, or an array of keys and an array of values.
 */
function textPairs({ lengths, elements }: Texts, others: Texts | undefined): readonly TextPair[] {
  const isMalformed =
    others === undefined
      ? lengths.length > 2
      : lengths.length > 1 || others.lengths.length !== lengths.length;
  if (isMalformed) {
    throw misshapen('wrong number of array subscripts');
  }
  if (others !== undefined) {
    if (elements.length !== others.elements.length) throw misshapen('mismatched array dimensions');
    return elements.map((name, i) => pair(name, others.elements[i] ?? null));
  }
  if (lengths.length === 2 && lengths[1] !== 2) throw misshapen('array must have two columns');
  if (elements.length % 2 !== 0) throw misshapen('array must have even number of elements');
  return Array.from({ length: elements.length / 2 }, (_, i) => {
    return pair(elements[i * 2] ?? null, elements[i * 2 + 1] ?? null);
  });
}

function pair(name: string | null, value: string | null): TextPair {
  if (name !== null) return [name, value];
  throw nullKey();
}

function misshapen(message: string): SqlError {
  return new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, message);
}

const objectOfTexts = (first: Texts, second: Texts | undefined): string => {
  const members = textPairs(first, second).map(([name, value]) => {
    return `${JSON.stringify(name)} : ${JSON.stringify(value)}`;
  });
  return `{${members.join(', ')}}`;
};

const objectbOfTexts = (first: Texts, second: Texts | undefined): Uint8Array => {
  const entries = textPairs(first, second).map(([name, value]): JsonbEntry => {
    return [name, (out) => (value === null ? out.scalar('null') : out.string(value))];
  });
  return JsonbWriter.make((out) => out.object(entries));
};

export const JSON_BUILDERS: readonly FunctionEntry[] = [
  typedEntry(
    'to_json',
    ['anyelement'],
    JSON_TYPE,
    ([type]) => {
      const convert = toJsonFor(type);
      return (value, ctx) => convert(value, ctx);
    },
    STABLE,
  ),
  typedEntry(
    'to_jsonb',
    ['anyelement'],
    JSONB,
    ([type]) => {
      const convert = toJsonbFor(type);
      return (value, ctx) => JsonbWriter.make(convert(value, ctx));
    },
    STABLE,
  ),
  prettyEntry('row_to_json', RECORD),
  prettyEntry('array_to_json', 'anyarray'),
  ...variadicOverloads('json_build_array', JSON_TYPE, buildArray),
  ...variadicOverloads('jsonb_build_array', JSONB, buildArrayb),
  ...variadicOverloads('json_build_object', JSON_TYPE, buildObject),
  ...variadicOverloads('jsonb_build_object', JSONB, buildObjectb),
  entry('json_object', [TEXT_ARRAY, optional(TEXT_ARRAY)], JSON_TYPE, objectOfTexts),
  entry('jsonb_object', [TEXT_ARRAY, optional(TEXT_ARRAY)], JSONB, objectbOfTexts),
];
