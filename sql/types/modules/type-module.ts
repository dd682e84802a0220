/**
 * The interface of a type module, which defines one scalar type: its catalog entry, its text and binary formats, its
 * modifier and its representation. The representation determines how datums are compared, hashed and stored. Arrays,
 * ranges and rows are built from the modules of their parts.
 *
 * type-registry.ts imports the modules, so a module cannot use it. Casts therefore name their types by `typname`.
 */
import type { ByteWriter } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { Datum, Interval, Value } from '../datum.ts';
import type { Decimal } from '../numeric/decimal.ts';
import type { FormatContext, ReadContext } from '../format-context.ts';
import type { SqlType } from '../sql-type.ts';

/** The values of `pg_type.typcategory`. */
export type TypeCategory =
  | 'A'
  | 'B'
  | 'C'
  | 'E'
  | 'G'
  | 'I'
  | 'N'
  | 'R'
  | 'S'
  | 'D'
  | 'T'
  | 'U'
  | 'V'
  | 'X'
  | 'P'
  | 'Z';

/** What the system catalogs say about a type. */
export interface TypeFacts {
  /** The value of `pg_type.typname`. */
  readonly name: string;
  /** The name that `format_type` prints, if it differs from `name`. */
  readonly display?: string;
  /** Further names of the type in SQL. */
  readonly aliases?: readonly string[];
  /** The OID of the type's array type, if it has one. */
  readonly arrayOid?: number | undefined;
  readonly category: TypeCategory;
  readonly isPreferred?: boolean;
  /** The value of `pg_type.typlen`: the size in bytes, or -2 for a C string. The default is -1, for variable length. */
  readonly length?: number;
  /** The value of `pg_type.typalign`, if it does not follow from the length and the category. */
  readonly alignment?: 'c' | 'i' | 'd';
  /** The OID of the type's own default B-tree operator class, if it has one. */
  readonly operatorClassOid?: number;
  /** The delimiter between elements in an array literal. The default is a comma. */
  readonly delimiter?: string;
  readonly modifier?: Modifier;
}

/**
 * The forms that the datums of a scalar type can have, each named after a type that has it (see datum.ts). Each has one
 * order (compare.ts), one key encoding and one value encoding (sql/rowcodec). A new type reuses one of them.
 */
export type Representation = keyof RepresentedAs;

export interface RepresentedAs {
  bool: boolean;
  int4: number;
  /** Like `int4`, but a result may have a `NamedOid` in place of the number. */
  reg: number;
  /** Like `int4`, but with infinities. */
  date: number;
  int8: bigint;
  float4: number;
  float8: number;
  numeric: Decimal;
  text: string;
  /** Like `text`, but trailing spaces do not count. */
  bpchar: string;
  /** Like `text`, but compared in lower case. */
  citext: string;
  /** Like `text`, but limited to ASCII, which compares faster. */
  enum: string;
  uuid: string;
  bytea: Uint8Array;
  jsonb: Uint8Array;
  interval: Interval;
  /** Always the empty string. */
  void: string;
}

type RepresentationOf<T> = {
  [Name in Representation]: RepresentedAs[Name] extends T ? Name : never;
}[Representation];

/** Text input and output. `type` is the type of the value, with its modifier and its catalog data. */
export interface TextFormat<T = Datum> {
  read(this: void, text: string, ctx: ReadContext, type: SqlType): T;
  print(this: void, datum: T, ctx: FormatContext, type: SqlType): string;
  readonly modifier?: Modifier<T>;
}

export type Encode = (text: string) => Uint8Array;

/** Binary input and output, matching PostgreSQL's receive and send functions. */
export interface BinaryFormat<T = Datum> {
  /** Any bytes left in `input` afterward cause an error. */
  receive(this: void, input: BinaryInput, type: SqlType): T;
  /** `encode` converts strings to the client's encoding. */
  send(this: void, datum: T, writer: ByteWriter, encode: Encode, type: SqlType): void;
  readonly modifier?: Modifier<T>;
}

/** A scalar type whose datums have the JavaScript type `T`. Its representation must have the same type. */
export interface TypeModule<T extends Datum = Value, Form = RepresentationOf<T>>
  extends TypeFacts, TextFormat<T>, BinaryFormat<T> {
  readonly type: SqlType<T>;
  readonly representation: Form;
  /** How datums compare: like their representation (`natural`), not at all (`none`), or by a sort key. */
  readonly order: 'natural' | 'none' | SortKey<T>;
  readonly modifier?: Modifier<T>;
  /**
   * Maps a datum to a number in the same order, for the planner's histograms. Types that can be compared with each
   * other use the same unit. The numbers are stored with a table's statistics.
   */
  position?(this: void, datum: T): number;
  /** If true, the type has no comparison operators of its own. It uses those of a type that it implicitly casts to. */
  readonly borrowsOperators?: boolean;
  /** True if both the text format and the binary format are the datum itself, which is a string. */
  readonly isPlainString?: boolean;
  /**
   * The direction in which the text format depends on the session, so that the cast to or from text is not immutable.
   */
  readonly dependsOnSession?: 'input' | 'output' | 'both';
  /** Casts other than those through the text format. Each cast is listed by only one of its two types. */
  readonly casts?: readonly ModuleCast[];
}

interface SortKey<T> {
  /** Returns bytes that have the same order and equality as the datum. */
  sortKey(datum: T): Uint8Array;
  /** Gives the same order without building the keys, for a type whose values are long. */
  compare?(this: void, a: T, b: T): number;
}

/** A type modifier, as in `bit(8)` or `numeric(10, 2)`. It is applied to every value after `read` and `receive`. */
export interface Modifier<T = Datum> {
  /** Validates the numbers after the type's name, and returns their encoding for `SqlType.modifier`. */
  parse(numbers: readonly number[]): number;
  /** Returns the name of the type with this modifier. */
  format(modifier: number): string;
  /** The name of the type without a modifier, if its usual name implies one. `bit` means `bit(1)`, for example. */
  readonly unmodifiedName?: string;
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

/** Returns the only number of a modifier such as `(8)`. */
export function onlyNumber(numbers: readonly number[]): number {
  const [first] = numbers;
  if (first !== undefined && numbers.length === 1) return first;
  throw new SqlError('22023', 'invalid type modifier');
}

/** The formats of a type whose datums are arbitrary strings. */
export const STRING_FORMATS = {
  representation: 'text',
  order: 'natural',
  read: (text) => text,
  print: (text) => text,
  receive: (input) => input.text(),
  send: (text, writer, encode) => writer.raw(encode(text)),
} as const satisfies Partial<TypeModule<string>>;

const eightBytes = Buffer.alloc(8);

/** Writes the low 64 bits of a value. */
export function sendInt8(value: bigint, writer: ByteWriter): void {
  eightBytes.writeBigInt64BE(BigInt.asIntN(64, value));
  writer.raw(eightBytes);
}

/** Returns a type that has no `TypeName` of its own. If it is ordered, it gets the six comparison operators. */
export function moduleType<T>(oid: number): SqlType<T> {
  return { name: 'module', oid, modifier: -1 };
}
