/**
 * The interface of a type module, which defines one built-in type completely. The type's datums are those of `text`,
 * `bytea` or `bigint`, and reuse their storage, sorting, hashing and transport between nodes.
 *
 * sql-type.ts imports the modules. To avoid a cycle, a module may import only TypeScript types from sql-type.ts and
 * from files that import it. Modules therefore refer to other SQL types by `typname`.
 */
import type { ByteWriter } from '../../../src/base/bytes.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { Datum } from '../datum.ts';
import type { FormatContext, ReadContext } from '../format-context.ts';
import type { SqlType } from '../sql-type.ts';
import type { TypeCategory } from '../type-facts.ts';

/** A built-in type. `T` is its datum representation: string, Uint8Array or bigint, according to `representation`. */
export interface TypeModule<T extends Datum = Datum> {
  readonly oid: number;
  readonly arrayOid: number;
  /** The value of `pg_type.typname`. */
  readonly name: string;
  /** The name that `format_type` prints, if it differs from `name`. */
  readonly display?: string;
  readonly category: TypeCategory;
  readonly isPreferred?: boolean;
  /** The value of `pg_type.typlen`. Omit it for a variable-length type. */
  readonly length?: number;
  /** The delimiter between elements in an array literal. The default is a comma. */
  readonly delimiter?: string;
  readonly representation: 'text' | 'bytea' | 'int8';
  /**
   * How datums compare. With 'kept', they compare like the `representation` type. With 'none', they cannot be sorted, grouped
   * or used in keys. An ordered type gets the six comparison operators automatically.
   */
  readonly order: 'kept' | 'none' | SortKey<T>;
  /** If true, the type has no comparison operators of its own. It uses those of a type that it implicitly casts to. */
  readonly borrowsOperators?: boolean;
  /** True if the text format depends on settings, so casts to and from strings are not immutable. */
  readonly dependsOnSettings?: boolean;
  readonly modifier?: Modifier<T>;
  /** Casts other than those through the text format. Each cast is listed by only one of its two types. */
  readonly casts?: readonly ModuleCast[];
  read(text: string, ctx: ReadContext): T;
  print(datum: T, ctx: FormatContext): string;
  /** Decodes the binary wire format. Any bytes left in `input` afterward cause an error. */
  receive(input: BinaryInput): T;
  send(datum: T, writer: ByteWriter, encode: (text: string) => Uint8Array): void;
}

interface SortKey<T> {
  /** Returns bytes that have the same order and equality as the datum. */
  sortKey(datum: T): Uint8Array;
}

/** A type modifier that is a single number, as in `bit(8)`. */
interface Modifier<T> {
  /** Throws if the modifier is invalid for the type. */
  check(modifier: number): void;
  fit(datum: T, modifier: number, isExplicit: boolean): T;
}

export interface ModuleCast {
  readonly from: string;
  readonly to: string;
  readonly context: 'implicit' | 'assignment' | 'explicit';
  /**
   * Converts a datum. If omitted, the datum is unchanged. `modifier` is the target's type modifier, which is also
   * applied to the result afterward.
   */
  readonly convert?: (datum: Datum, modifier: number) => Datum;
}

/** Writes the low 64 bits of a value. */
export function sendInt8(value: bigint, writer: ByteWriter): void {
  writer.u32(Number(BigInt.asUintN(32, value >> 32n)));
  writer.u32(Number(BigInt.asUintN(32, value)));
}

export function typeOfModule<T extends Datum>({ oid }: TypeModule<T>): SqlType<NonNullable<T>> {
  return { name: 'module', oid, modifier: -1 };
}
