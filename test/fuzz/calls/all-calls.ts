/** Generates a SQL expression for every function, aggregate, operator and cast in the registries. */
import { EXTENSIONS } from '../../../sql/extensions/all-extensions.ts';
import { nativeRoutinesOf } from '../../../sql/extensions/native-routines.ts';
import { aggregateSignatures } from '../../../sql/functions/aggregates/aggregates.ts';
import type { Signature } from '../../../sql/functions/function-types.ts';
import { operatorTable } from '../../../sql/functions/operators/operator-table.ts';
import type { DeclaredType } from '../../../sql/functions/polymorphic-types.ts';
import { functionSignatures } from '../../../sql/functions/scalar-functions.ts';
import { windowSignatures } from '../../../sql/functions/windows/window-functions.ts';
import { findCast } from '../../../sql/types/casts/casts.ts';
import type { SqlType } from '../../../sql/types/sql-type.ts';
import { INT4, TEXT, RECORD } from '../../../sql/types/sql-type.ts';
import {
  allTypes,
  arrayOf,
  catalogNameOf,
  isStringCategory,
  typeByName,
} from '../../../sql/types/type-registry.ts';
import { samplesOf } from './sample-values.ts';

export interface Call {
  /** An expression with one parameter for each of `types`. */
  readonly sql: string;
  readonly types: readonly SqlType[];
}

/** The functions that wait, end the statement or the session, or take an `int2vector`. */
const SKIPPED = /^pg_(sleep|terminate_backend|cancel_backend)|^_pg_expandarray$/;
const CATALOG_TYPES = /aclitem|pg_node_tree/;
/** The calls that have another implementation in a collation. */
const COLLATED =
  /^(<|~~\*?|@>|lower|upper|initcap|casefold|strpos|replace|split_part|string_to_.*|array_(sort|position))$/;

function concrete(type: DeclaredType, element: SqlType): SqlType {
  if (typeof type !== 'string') return type;
  if (type.endsWith('range')) return typeByName(type.replace(/^any(compatible)?/, 'int4'))!;
  return /(?<!non)array$/.test(type) ? arrayOf(element)! : element;
}

function* callsOf(
  name: string,
  declared: readonly DeclaredType[],
  write: (args: readonly string[]) => string,
): Iterable<Call> {
  if (SKIPPED.test(name) || declared.includes('anyenum')) return;
  const hasRange = declared.some((type) => typeof type === 'string' && type.endsWith('range'));
  const isRow = (i: number): boolean =>
    declared[i] === RECORD || (i === 0 && /populate_record|#=/.test(name));
  const types = declared.map((type, i) =>
    isRow(i) ? TEXT : concrete(type, hasRange ? INT4 : TEXT),
  );
  if (types.some((type) => CATALOG_TYPES.test(nameOf(type)))) return;
  const args = types.map((type, i) =>
    isRow(i) ? `ROW($${i + 1}::text)::sample_row` : `$${i + 1}::${nameOf(type)}`,
  );
  yield { sql: write(args), types };
  if (!COLLATED.test(name) || (types[0]?.element ?? types[0]) !== TEXT) return;
  for (const collation of ['"tr-x-icu"', 'any_case'])
    yield { sql: write(args.with(0, `${args[0]} COLLATE ${collation}`)), types };
}

function nameOf(type: SqlType): string {
  const element = type.name === 'array' ? type.element : undefined;
  return element === undefined ? `"${catalogNameOf(type)}"` : `${nameOf(element)}[]`;
}

function functionCalls({ name, argTypes, variadicType }: Signature, suffix = ''): Iterable<Call> {
  const types = variadicType === undefined ? argTypes : [...argTypes, variadicType];
  return callsOf(name, types, (args) => `"${name}"(${args.join(', ')})${suffix}`);
}

function aggregateCalls(signature: Signature): Iterable<Call> {
  const { name, argTypes } = signature;
  const isHypothetical = /rank$|^cume_dist$/.test(name);
  if (!isHypothetical && !/^(percentile_|mode$)/.test(name))
    return name === 'count' && argTypes.length === 0 ? [] : functionCalls(signature);
  return callsOf(
    name,
    isHypothetical ? [TEXT, TEXT] : argTypes,
    (args) => `${name}(${args.slice(0, -1).join()}) WITHIN GROUP (ORDER BY ${args.at(-1)})`,
  );
}

function operatorCalls(symbol: string, types: readonly DeclaredType[]): Iterable<Call> {
  return callsOf(symbol, types, (args) => args.toSpliced(-1, 0, symbol).join(' '));
}

/** The casts from and to `text` run the input and output functions, and stand for those of all string types. */
function* casts(): Iterable<Call> {
  const added = [...EXTENSIONS.values()].flatMap(({ types = [] }) => types.map(({ type }) => type));
  const scalars = [...new Set([...allTypes(), ...added])].filter(
    (type) => type.element === undefined && !isStringCategory(type) && samplesOf(type).length > 0,
  );
  const types = [...scalars, TEXT, arrayOf(INT4)!];
  for (const from of types) {
    for (const to of types) {
      if (from !== to && findCast(from, to, 'explicit') !== undefined)
        yield* callsOf('', [from], ([arg]) => `${arg}::${nameOf(to)}`);
    }
  }
}

export function* allCalls(): Iterable<Call> {
  for (const each of functionSignatures()) yield* functionCalls(each);
  for (const each of aggregateSignatures()) yield* aggregateCalls(each);
  for (const each of windowSignatures()) yield* functionCalls(each, ' OVER ()');
  const { binary, unary } = operatorTable();
  for (const { symbol, argTypes } of [...binary.values(), ...unary.values()].flat())
    yield* operatorCalls(symbol, argTypes);
  for (const extension of EXTENSIONS.values()) {
    if (extension.isBuiltIn) continue;
    for (const each of nativeRoutinesOf(extension).values())
      yield* each.word === 'operator'
        ? operatorCalls(each.name, each.argTypes)
        : functionCalls(each);
  }
  yield* casts();
}
