/**
 * A built-in type as a module of its own: all that makes it a type. Its datums are those of `text`, `bytea` or
 * `bigint`, and are stored, sorted, hashed and sent between nodes as these are.
 *
 * sql-type.ts imports the modules, so they import neither it nor what does (types excepted): they name other types by
 * their `typname`.
 */
import type { ByteWriter } from '../../../src/base/bytes.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { Datum } from '../datum.ts';
import type { FormatContext, ReadContext } from '../format-context.ts';
import type { SqlType } from '../sql-type.ts';
import type { TypeCategory } from '../type-facts.ts';

/** `T`: string, Uint8Array or bigint, as `keptAs` says. */
export interface TypeModule<T extends Datum = Datum> {
  readonly oid: number;
  readonly arrayOid: number;
  /** pg_type.typname. */
  readonly name: string;
  /** As `format_type` says it, if that is not `name`. */
  readonly display?: string;
  readonly category: TypeCategory;
  readonly isPreferred?: boolean;
  /** pg_type.typlen; missing: variable. */
  readonly length?: number;
  /** Between the elements of its arrays; missing: a comma. */
  readonly delimiter?: string;
  readonly keptAs: 'text' | 'bytea' | 'int8';
  /**
   * 'kept': datums are equal and in order as those of `keptAs`. 'none': no sorting, grouping, or keys. With an order come
   * the six comparison operators.
   */
  readonly order: 'kept' | 'none' | SortKey<T>;
  /** It has no comparison operators, but those of a type that it becomes implicitly. */
  readonly borrowsOperators?: boolean;
  /** Its text depends on settings: casts from and to texts are not immutable. */
  readonly dependsOnSettings?: boolean;
  readonly modifier?: Modifier<T>;
  /** Beyond those through its text. Each is listed by one of its two types. */
  readonly casts?: readonly ModuleCast[];
  read(text: string, ctx: ReadContext): T;
  print(datum: T, ctx: FormatContext): string;
  /** The binary form. What is left of `input` afterwards is an error. */
  receive(input: BinaryInput): T;
  send(datum: T, writer: ByteWriter, encode: (text: string) => Uint8Array): void;
}

interface SortKey<T> {
  /** Bytes that are equal and in order as the datums are. */
  sortKey(datum: T): Uint8Array;
}

/** One number in parentheses behind the name. */
interface Modifier<T> {
  /** Throws for one that cannot be. */
  check(modifier: number): void;
  fit(datum: T, modifier: number, isExplicit: boolean): T;
}

export interface ModuleCast {
  readonly from: string;
  readonly to: string;
  readonly context: 'implicit' | 'assignment' | 'explicit';
  /** Missing: the datum stays as it is. `modifier`: of the target, which is fitted to it afterwards. */
  readonly convert?: (datum: Datum, modifier: number) => Datum;
}

/** The last 64 bits. */
export function sendInt8(value: bigint, writer: ByteWriter): void {
  writer.u32(Number(BigInt.asUintN(32, value >> 32n)));
  writer.u32(Number(BigInt.asUintN(32, value)));
}

export function typeOfModule({ oid }: Pick<TypeModule, 'oid'>): SqlType {
  return { name: 'module', oid, modifier: -1 };
}
