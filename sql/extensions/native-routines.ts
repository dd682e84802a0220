/**
 * A native routine is a function, operator or aggregate of an extension that is written in TypeScript. CREATE EXTENSION
 * stores an ordinary routine descriptor for each, whose body is a symbol such as `ltree:nlevel(ltree)`. Names,
 * privileges and dependencies therefore work as for any routine, but a call runs like that of a built-in function.
 */
import { must } from '../../base/assert.ts';
import type { AggregateEntry } from '../functions/aggregates/aggregate-steps.ts';
import type { FunctionEntry } from '../functions/function-entry.ts';
import { entry, overloadsOf } from '../functions/function-entry.ts';
import type { Signature } from '../functions/function-types.ts';
import type { InfixOperator, PrefixOperator } from '../functions/operators/operator-entry.ts';
import { functionOfOperator, infix } from '../functions/operators/operator-entry.ts';
import type { TypeModule } from '../types/modules/type-module.ts';
import type { DeclaredType } from '../functions/polymorphic-types.ts';
import { comparatorFor } from '../types/compare.ts';
import type { SqlType } from '../types/sql-type.ts';
import { BOOL, INT4 } from '../types/sql-type.ts';
import { catalogNameOf, opaqueTypeByName } from '../types/type-registry.ts';
import type { Extension, ExtensionRoutines } from './extension.ts';

/** At most one of the implementations is set. */
export interface NativeRoutine extends Signature {
  readonly word: 'function' | 'operator' | 'aggregate';
  readonly returnsSet?: true;
  readonly scalar?: FunctionEntry;
  readonly infix?: InfixOperator;
  readonly prefix?: PrefixOperator;
  readonly aggregate?: AggregateEntry;
}

const known = new Map<Extension, ReadonlyMap<string, NativeRoutine>>();

/** Returns the native routines of an extension by symbol. Symbols are stored, so a signature must never be removed. */
export function nativeRoutinesOf(extension: Extension): ReadonlyMap<string, NativeRoutine> {
  let found = known.get(extension);
  if (found === undefined) {
    const symbolOf = ({ name, argTypes }: Signature): string =>
      `${extension.name}:${name}(${argTypes.map(asSqlType).map(catalogNameOf).join()})`;
    found = new Map(Array.from(declaredBy(extension), (each) => [symbolOf(each), each]));
    known.set(extension, found);
  }
  return found;
}

export function asSqlType(type: DeclaredType): SqlType {
  return typeof type === 'string' ? must(opaqueTypeByName(type)) : type;
}

/** A routine replaces an earlier one with the same signature. */
function* declaredBy({ types = [], routines, isBuiltIn }: Extension): Iterable<NativeRoutine> {
  const ordered = isBuiltIn ? [] : types.filter(({ order }) => order !== 'none');
  const groups: ExtensionRoutines[] = [...ordered.map(comparisonsOf), routines?.() ?? {}];
  for (const {
    functions = [],
    sets = [],
    operators = [],
    prefixOperators = [],
    aggregates = [],
  } of groups) {
    for (const scalar of functions.flatMap(overloadsOf))
      yield { ...scalar, word: 'function', scalar };
    for (const set of sets.flatMap(overloadsOf))
      yield { ...set, word: 'function', returnsSet: true };
    for (const each of operators)
      yield { ...each, name: each.symbol, word: 'operator', infix: each };
    for (const prefix of prefixOperators) {
      const traits = { word: 'operator', isStrict: true, volatility: 'immutable' } as const;
      yield { ...prefix, ...traits, name: prefix.symbol, prefix };
    }
    for (const aggregate of aggregates) yield { ...aggregate, word: 'aggregate', aggregate };
  }
}

function comparisonsOf({ name, type }: TypeModule): ExtensionRoutines {
  const compare = comparatorFor(type);
  const types = [type, type, BOOL] as const;
  const { operators, functions } = namedOperators({
    [`${name}_eq`]: infix('=', types, (a, b) => compare(a, b) === 0),
    [`${name}_ne`]: infix('<>', types, (a, b) => compare(a, b) !== 0),
    [`${name}_lt`]: infix('<', types, (a, b) => compare(a, b) < 0),
    [`${name}_le`]: infix('<=', types, (a, b) => compare(a, b) <= 0),
    [`${name}_gt`]: infix('>', types, (a, b) => compare(a, b) > 0),
    [`${name}_ge`]: infix('>=', types, (a, b) => compare(a, b) >= 0),
  });
  functions.push(entry(`${name}_cmp`, [type, type], INT4, (a, b) => Math.sign(compare(a, b))));
  return { operators, functions };
}

/** Declares operators together with the functions that do the same. The keys are the names of the functions. */
export function namedOperators(byName: Readonly<Record<string, InfixOperator>>): {
  operators: InfixOperator[];
  functions: FunctionEntry[];
} {
  const functions = Object.entries(byName).map(([name, each]) => ({
    ...functionOfOperator(name, each),
    operatorSymbol: each.symbol,
  }));
  return { operators: Object.values(byName), functions };
}
