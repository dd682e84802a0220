/**
 * Encodes expressions as JSON for another node, which may run a different release. Plan fragments, read filters and row
 * programs use it. The JSON refers to types, operators, functions, casts and aggregates by name, and the receiver looks
 * them up. Encoding throws `SqlError` if one of them could not be found again by its name.
 *
 * The JSON has no constants. `portableScalar` turns them into parameters, which travel as a row (datum-codec.ts).
 */
import { must } from '../../base/assert.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { rewriteScalar, someScalar } from '../algebra/walk.ts';
import { DOMAIN_CHECK, domainCheckFunction } from '../binder/expressions/domain-values.ts';
import { notSupported } from '../errors/sql-error.ts';
import { resolveAggregate } from '../functions/aggregates/aggregates.ts';
import type {
  BinaryOperator,
  ResolvedAggregate,
  ResolvedFunction,
  UnaryOperator,
} from '../functions/function-types.ts';
import { resolveBinary, resolveUnary } from '../functions/operators/operators.ts';
import { resolveFunction } from '../functions/scalar-functions.ts';
import type { Cast, CastContext } from '../types/casts/casts.ts';
import { findCast } from '../types/casts/casts.ts';
import type { SqlType } from '../types/sql-type.ts';
import { CITEXT, hasTypeDefinition, sameType, typeOid, withoutDomain } from '../types/sql-type.ts';
import { typeOfOid } from '../types/type-registry.ts';
import { checkerOf } from './row-expressions.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import type { Collation } from '../types/text/collation.ts';
import { isDefaultCollation } from '../types/text/collation.ts';
import {
  operatorInCollation,
  functionInCollation,
  dependsOnCollation,
} from '../functions/text/collated-calls.ts';

/**
 * Identifies the columns of an expression by slot, and replaces each part that is the same for all rows with a
 * parameter. `parameterOf` returns the index of that parameter. The expression must not wait or be volatile.
 */
export function portableScalar(
  scalar: Scalar,
  slotOf: (id: ColumnId) => number | undefined,
  parameterOf: (part: Scalar) => number,
): Scalar {
  const isOfRow = (part: Scalar): boolean =>
    part.kind === 'tested' || (part.kind === 'column' && slotOf(part.id) !== undefined);
  return rewriteScalar(scalar, (part) => {
    const { type } = part;
    if (!someScalar(part, isOfRow)) return { kind: 'parameter', type, index: parameterOf(part) };
    // Rewrites skip the items of a long list, but they must become parameters too.
    if (part.kind === 'in' && part.isLong === true)
      return portableScalar({ ...part, isLong: false }, slotOf, parameterOf);
    if (part.kind !== 'column') return undefined;
    return { kind: 'column', type, id: must(slotOf(part.id)), name: '', position: -1 };
  });
}

/** A built-in type by its OID and modifier, or the type of a column by its ordinal. */
type TypeName = readonly [oid: number, modifier: number, order?: Collation] | number;
type Named = readonly [name: string, ...types: TypeName[]];
type Code = Pick<ResolvedFunction, 'volatility' | 'isCollated'> &
  Record<'impl', unknown> & { builtInImpl?: unknown };

export class ScalarCodec {
  readonly #columnTypes: readonly SqlType[] | undefined;

  /**
   * By default, only immutable built-in code and built-in types are accepted. A row program passes the types of its
   * table's columns, which both nodes know. It may then also use those types, assignment casts and stable functions.
   */
  constructor(columnTypes?: readonly SqlType[]) {
    this.#columnTypes = columnTypes;
  }

  /** The replacer for `JSON.stringify`. */
  readonly replacer = (field: string, value: unknown): unknown => {
    if (value === undefined) return undefined;
    switch (field) {
      case 'type':
        return this.#nameOfType(value as SqlType);
      case 'operator': {
        const operator = value as BinaryOperator | UnaryOperator;
        const types =
          'argType' in operator ? [operator.argType] : [operator.leftType, operator.rightType];
        return this.#nameOfCode(field, operator, this.#nameOf(operator.symbol, types));
      }
      case 'fn': {
        const fn = value as ResolvedFunction;
        if (fn.name.startsWith(DOMAIN_CHECK))
          return [DOMAIN_CHECK, this.#columnWhere((type) => isSame(type, fn.resultType))];
        return this.#nameOfCode(field, fn, this.#nameOf(fn.name, fn.argTypes));
      }
      case 'cast': {
        const { from, to, isImmutable, isRelabel, context } = value as Cast;
        if (this.#columnTypes !== undefined) {
          const name = this.#nameOf(context ?? (isRelabel ? '' : fail()), [from, to]);
          return (this.reviver(field, name) as Cast).isRelabel === isRelabel ? name : fail();
        }
        // Without a context, the receiver resolves the cast as explicit. That matters only with a type modifier.
        return isImmutable && to.modifier < 0 ? this.#nameOf('', [from, to]) : fail();
      }
      case 'aggregate': {
        const { name, argTypes } = value as ResolvedAggregate;
        return this.#nameOf(name, argTypes);
      }
      default:
        return value;
    }
  };

  /** The reviver for `JSON.parse`. */
  readonly reviver = (field: string, value: unknown): unknown => {
    if (field === 'type') return this.#typeOf(value as TypeName);
    if (!['operator', 'fn', 'cast', 'aggregate'].includes(field)) return value;
    const [name, ...typeNames] = value as Named;
    if (name === DOMAIN_CHECK) {
      const domain = this.#columnTypes?.[typeNames[0] as number] ?? fail();
      return domainCheckFunction(domain, withoutDomain(domain), checkerOf(domain) ?? fail());
    }
    const types = typeNames.map((each) => this.#typeOf(each));
    if (field === 'aggregate') return resolveAggregate(name, types);
    const order = typeof typeNames[0] === 'object' ? typeNames[0][2] : undefined;
    if (field === 'fn') {
      const fn = resolveFunction(name, types) ?? fail();
      return order !== undefined && dependsOnCollation(fn) ? functionInCollation(fn, order) : fn;
    }
    const [first = fail(), second] = types;
    if (field === 'cast')
      return findCast(first, second ?? fail(), (name || 'explicit') as CastContext) ?? fail();
    if (second === undefined) return resolveUnary(name, first);
    const operator = resolveBinary(name, first, second);
    return order !== undefined && COMPARISONS.has(name)
      ? operatorInCollation(operator, order)
      : operator;
  };

  /**
   * Returns `name` after checking that it resolves to the same implementation. The binder also synthesizes operators
   * and functions that share the names of built-in ones.
   */
  #nameOfCode(
    field: string,
    { impl, builtInImpl, volatility, isCollated }: Code,
    name: Named,
  ): Named {
    const isProgram = this.#columnTypes !== undefined;
    if (volatility === 'volatile' || (volatility === 'stable' && !isProgram)) fail();
    const found = this.reviver(field, name) as Code;
    if (isCollated === true) return found.isCollated === true ? name : fail();
    return found.impl === impl || (isProgram && builtInImpl === impl) ? name : fail();
  }

  #nameOf(name: string, types: readonly SqlType[]): Named {
    return [name, ...types.map((type) => this.#nameOfType(type))];
  }

  #nameOfType(given: SqlType): TypeName {
    const type = withoutDomain(given);
    const isBuiltIn = !hasTypeDefinition(type) && typeOfOid(type.oid) !== undefined;
    const { collation } = type;
    if (isBuiltIn || type.oid === CITEXT.oid) {
      if (collation?.locale === undefined) return [type.oid, type.modifier];
      if (isDefaultCollation(collation)) return [type.oid, type.modifier, collation];
    }
    if (collation?.isOrder === true) fail();
    return this.#columnWhere((each) => isSame(withoutDomain(each), type));
  }

  #columnWhere(test: (type: SqlType) => boolean): number {
    const ordinal = this.#columnTypes?.findIndex(test) ?? -1;
    return ordinal < 0 ? fail() : ordinal;
  }

  #typeOf(name: TypeName): SqlType {
    if (typeof name === 'number') return withoutDomain(this.#columnTypes?.[name] ?? fail());
    const [oid, modifier, collation] = name;
    const type = oid === CITEXT.oid ? CITEXT : (typeOfOid(oid, modifier) ?? fail());
    return collation === undefined ? type : { ...type, collation };
  }
}

export const { replacer: jsonReplacer, reviver: jsonReviver } = new ScalarCodec();

/** Unlike `sameType`, this distinguishes domains and collations. */
function isSame(a: SqlType, b: SqlType): boolean {
  return typeOid(a) === typeOid(b) && sameType(a, b) && a.collation?.oid === b.collation?.oid;
}

function fail(): never {
  throw notSupported('this part of the plan cannot run on another node');
}
