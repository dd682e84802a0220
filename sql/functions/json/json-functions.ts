/**
 * Functions that inspect or modify json and jsonb values. Functions that build JSON from other values are in
 * json-build.ts.
 */
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import type { JsonValue } from '../../types/json/json-document.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { prettyJsonb } from '../../types/json/jsonb-text.ts';
import type { WriteJsonb } from '../../types/json/jsonb-writer.ts';
import { JsonbWriter, parseJsonb } from '../../types/json/jsonb-writer.ts';
import { BOOL, INT4, JSONB, JSON_TYPE, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { JSON_OPERATORS } from './json-operators.ts';
import type { PathStep } from './json-path.ts';
import { follow, pathOf } from './json-path.ts';
import { copyOf } from './jsonb-change.ts';
import { deletePath, setPath } from './jsonb-set.ts';
import { optional, variadic } from '../signature.ts';
import { must } from '../../../base/assert.ts';
import { functionOfOperator } from '../operators/operator-entry.ts';

/** Implements `json_typeof`, which reports both `true` and `false` as `boolean`. */
function typeNameOf({ kind }: JsonValue): string {
  return kind === 'true' || kind === 'false' ? 'boolean' : kind;
}

function lengthOf({ kind, count }: JsonValue): number {
  if (kind === 'array') return count;
  throw invalidParameterValue(
    `cannot get array length of a ${kind === 'object' ? 'non-array' : 'scalar'}`,
  );
}

/** Returns the name that error messages use for the value's kind. */
export function kindNameOf({ kind }: JsonValue): 'array' | 'object' | 'scalar' {
  return kind === 'array' || kind === 'object' ? kind : 'scalar';
}

/** Implements `json_strip_nulls`, which removes null fields at every depth, and with `inArrays` null elements too. */
function stripped(value: JsonValue, inArrays: boolean): string {
  switch (value.kind) {
    case 'string':
      return JSON.stringify(value.shown);
    case 'array':
      return `[${keptElements(value.elements(), inArrays)
        .map((each) => stripped(each, inArrays))
        .join()}]`;
    case 'object': {
      const members = Array.from(value.entries(), ([name, member]) => {
        return member.kind === 'null'
          ? []
          : [`${JSON.stringify(name)}:${stripped(member, inArrays)}`];
      });
      return `{${members.flat().join()}}`;
    }
    default:
      return value.datum as string;
  }
}

function keptElements<T extends JsonValue>(elements: Iterable<T>, skipsNulls: boolean): T[] {
  return [...elements].filter(({ kind }) => !skipsNulls || kind !== 'null');
}

function strippedb(node: JsonbNode, inArrays: boolean): WriteJsonb {
  switch (node.kind) {
    case 'array':
      return (out) =>
        out.array(keptElements(node.elements(), inArrays).map((each) => strippedb(each, inArrays)));
    case 'object': {
      const kept = [...node.entries()].filter(([, value]) => value.kind !== 'null');
      return (out) => out.object(kept.map(([name, value]) => [name, strippedb(value, inArrays)]));
    }
    default:
      return copyOf(node);
  }
}

/** Builds the functions that exist for both json and jsonb. */
function commonFunctions(type: SqlType): readonly FunctionEntry[] {
  const read = jsonReaderFor(type);

  return [
    entry(`${type.name}_typeof`, [type], TEXT, (value) => typeNameOf(read(value))),
    entry(`${type.name}_array_length`, [type], INT4, (value) => lengthOf(read(value))),
    entry(
      `${type.name}_extract_path`,
      [type, variadic(TEXT)],
      type,
      (value, path) => follow(read(value), path)?.datum ?? null,
    ),
    entry(
      `${type.name}_extract_path_text`,
      [type, variadic(TEXT)],
      TEXT,
      (value, path) => follow(read(value), path)?.shown ?? null,
    ),
  ];
}

const JSON_NULL = parseJsonb('null');

function setLax(
  target: Uint8Array | null,
  path: ArrayValue<PathStep> | null,
  value: Uint8Array | null,
  creates: boolean | null = true,
  treatment: string | null = 'use_json_null',
): Uint8Array | null {
  if (target === null || path === null || creates === null) return null;
  const set = (by: Uint8Array): Uint8Array =>
    setPath(JsonbNode.of(target), pathOf(path), JsonbNode.of(by), creates ? 'set' : 'replace');
  if (value !== null) return set(value);
  switch (treatment) {
    case 'use_json_null':
      return set(JSON_NULL);
    case 'delete_key':
      return deletePath(JsonbNode.of(target), pathOf(path));
    case 'return_target':
      return target;
    case 'raise_exception':
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'JSON value must not be null', {
        detail: 'Exception was raised because null_value_treatment is "raise_exception".',
        hint:
          'To avoid, either change the null_value_treatment argument ' +
          'or ensure that an SQL NULL is not passed.',
      });
    default:
      throw invalidParameterValue(
        'null_value_treatment must be "delete_key", "return_target", "use_json_null", or "raise_exception"',
      );
  }
}

const TARGET = [JSONB, TEXT_ARRAY, JSONB] as const;

/** Declares `jsonb_set` or `jsonb_insert`. `byDefault` is the default of the final boolean argument. */
function setPathEntry(
  name: string,
  changeFor: (isAsked: boolean) => 'set' | 'replace' | 'before' | 'after',
  byDefault: boolean,
): FunctionEntry {
  return entry(
    name,
    [...TARGET, optional(BOOL)],
    JSONB,
    (target, path, value, isAsked = byDefault) =>
      setPath(JsonbNode.of(target), pathOf(path), JsonbNode.of(value), changeFor(isAsked)),
  );
}

/**
 * Names of the functions that are equivalent to operators, keyed by symbol and right operand type. `json_` or `jsonb_`
 * is prepended to each name.
 */
const NAMES: ReadonlyMap<string, string> = new Map([
  ['-> text', 'object_field'],
  ['->> text', 'object_field_text'],
  ['-> int4', 'array_element'],
  ['->> int4', 'array_element_text'],
  ['@> jsonb', 'contains'],
  ['<@ jsonb', 'contained'],
  ['? text', 'exists'],
  ['?| array', 'exists_any'],
  ['?& array', 'exists_all'],
  ['|| jsonb', 'concat'],
  ['- text', 'delete'],
  ['- int4', 'delete'],
  ['- array', 'delete'],
  ['#- array', 'delete_path'],
]);

const BY_NAME = JSON_OPERATORS.flatMap((operator) => {
  const [left, right] = operator.argTypes.map((type) =>
    typeof type === 'string' ? type : type.name,
  );
  const name = NAMES.get(`${operator.symbol} ${must(right)}`);
  return name === undefined ? [] : [functionOfOperator(`${must(left)}_${name}`, operator)];
});

export const JSON_FUNCTIONS: readonly FunctionEntry[] = [
  ...commonFunctions(JSON_TYPE),
  ...commonFunctions(JSONB),
  ...BY_NAME,
  entry('json_strip_nulls', [JSON_TYPE, optional(BOOL)], JSON_TYPE, (value, inArrays = false) =>
    stripped(jsonReaderFor(JSON_TYPE)(value), inArrays),
  ),
  entry('jsonb_strip_nulls', [JSONB, optional(BOOL)], JSONB, (value, inArrays = false) =>
    JsonbWriter.make(strippedb(JsonbNode.of(value), inArrays)),
  ),
  entry('jsonb_pretty', [JSONB], TEXT, (value) => prettyJsonb(JsonbNode.of(value))),
  setPathEntry('jsonb_set', (creates) => (creates ? 'set' : 'replace'), true),
  setPathEntry('jsonb_insert', (isAfter) => (isAfter ? 'after' : 'before'), false),
  entry('jsonb_set_lax', [...TARGET, optional(BOOL), optional(TEXT)], JSONB, setLax, {
    isStrict: false,
  }),
];
