/**
 * Serializes a plan fragment as a scan program for another node, which may run a different release. The layout is:
 *
 *   format, table id and version, the fragment as JSON, its parameters as a row (datum-codec.ts)
 *
 * The JSON refers to types, operators, functions, casts and aggregates by name, and the receiver looks them up. A
 * fragment is not encoded if one of them cannot be found again by its name. Increment `FRAGMENT_FORMAT` on any change to the
 * encoding of a fragment or its result, including the fields of expressions and aggregate states.
 * test/unit/sql/plan/fragments.test.ts lists those fields.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { TableFence } from '../../../base/kv/kv-client.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { readRow, writeRow } from '../../exec/spill/datum-codec.ts';
import { resolveAggregate } from '../../functions/aggregates/aggregates.ts';
import type {
  BinaryOperator,
  ResolvedAggregate,
  ResolvedFunction,
  UnaryOperator,
} from '../../functions/function-types.ts';
import { resolveBinary, resolveUnary } from '../../functions/operators/operators.ts';
import { resolveFunction } from '../../functions/scalar-functions.ts';
import type { Cast } from '../../types/casts/casts.ts';
import { findCast } from '../../types/casts/casts.ts';
import type { Row } from '../../types/datum.ts';
import { hasTypeDefinition, CITEXT, withoutDomain } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typeOfOid } from '../../types/type-registry.ts';
import type { Fragment } from './fragment.ts';

export const FRAGMENT_FORMAT = 1;
/** The size is limited because the program is sent with every scan step. */
const PROGRAM_BYTES_MAX = 64 << 10;

export interface ScanProgram {
  readonly table: TableFence;
  readonly fragment: Fragment;
  readonly parameters: Row;
}

/** Returns undefined if the program cannot be encoded or is too large. */
export function encodeProgram({
  table,
  fragment,
  parameters,
}: ScanProgram): Uint8Array | undefined {
  const out = new ByteWriter();
  out.u8(FRAGMENT_FORMAT);
  out.varint(table.tableId);
  out.varint(table.version);
  try {
    out.text(JSON.stringify(fragment, jsonReplacer));
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
  writeRow(out, parameters);
  return out.length > PROGRAM_BYTES_MAX ? undefined : out.copy();
}

/** Throws `SqlError` if the program uses a format or an object that this release does not know. */
export function decodeProgram(bytes: Uint8Array): ScanProgram {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== FRAGMENT_FORMAT) throw unknown();
  const table = { tableId: reader.varint(), version: reader.varint() };
  const fragment = JSON.parse(reader.text(), jsonReviver) as Fragment;
  return { table, fragment, parameters: readRow(reader) };
}

type TypeName = readonly [oid: number, modifier: number];
type Named = readonly [name: string, ...types: TypeName[]];

export function jsonReplacer(field: string, value: unknown): unknown {
  if (value === undefined) return undefined;
  switch (field) {
    case 'type':
      return nameOfType(value as SqlType);
    case 'operator': {
      const operator = value as BinaryOperator | UnaryOperator;
      const types =
        'argType' in operator ? [operator.argType] : [operator.leftType, operator.rightType];
      return nameOfCode(field, operator, nameOf(operator.symbol, types));
    }
    case 'fn': {
      const fn = value as ResolvedFunction;
      return nameOfCode(field, fn, nameOf(fn.name, fn.argTypes));
    }
    case 'cast': {
      // The receiver resolves every cast as explicit. That makes a difference only with a type modifier, so such casts
      // are rejected.
      const { from, to, isImmutable } = value as Cast;
      if (!isImmutable || to.modifier >= 0) throw unknown();
      return nameOf('', [from, to]);
    }
    case 'aggregate': {
      const { name, argTypes } = value as ResolvedAggregate;
      return nameOf(name, argTypes);
    }
    default:
      return value;
  }
}

export function jsonReviver(field: string, value: unknown): unknown {
  if (field === 'type') return typeOf(value as TypeName);
  if (!['operator', 'fn', 'cast', 'aggregate'].includes(field)) return value;
  const [name, ...typeNames] = value as Named;
  const types = typeNames.map(typeOf);
  if (field === 'aggregate') return resolveAggregate(name, types);
  if (field === 'fn') return resolveFunction(name, types) ?? fail();
  const [first = fail(), second] = types;
  if (field === 'cast') return findCast(first, second ?? fail(), 'explicit') ?? fail();
  return second === undefined ? resolveUnary(name, first) : resolveBinary(name, first, second);
}

type Code = Pick<ResolvedFunction | BinaryOperator | UnaryOperator, 'impl' | 'volatility'>;

/**
 * Returns `name` after checking that it resolves to the same immutable implementation. The binder also synthesizes
 * operators and functions that share the names of built-in ones.
 */
function nameOfCode(field: string, { impl, volatility }: Code, name: Named): Named {
  if (volatility !== 'immutable' || (jsonReviver(field, name) as Code).impl !== impl)
    throw unknown();
  return name;
}

function nameOf(name: string, types: readonly SqlType[]): Named {
  return [name, ...types.map(nameOfType)];
}

function nameOfType(given: SqlType): TypeName {
  const type = withoutDomain(given);
  if (type.oid === CITEXT.oid && type.collation === undefined) return [type.oid, type.modifier];
  const isPlain = !hasTypeDefinition(type) && type.collation === undefined;
  if (!isPlain || typeOfOid(type.oid) === undefined) throw unknown();
  return [type.oid, type.modifier];
}

function typeOf([oid, modifier]: TypeName): SqlType {
  return oid === CITEXT.oid ? CITEXT : (typeOfOid(oid, modifier) ?? fail());
}

function fail(): never {
  throw unknown();
}

function unknown(): SqlError {
  return notSupported('this part of the plan cannot run on another node');
}
