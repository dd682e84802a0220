/** Describes protobuf messages as tables of fields. The binary codec and the JSON codec both interpret them. */
import { EtcdError } from '../etcd-error.ts';

/** A nested Txn takes two levels. */
export const NESTING_MAX = 128;
/** Limit on the nested messages and list elements of one request. Each takes far more memory than its encoding. */
export const PARTS_MAX = 16_384;

/** An `int` is a 64-bit integer as a number, which is rounded above 2^53. A `bigint` is exact. */
export type Scalar = 'int' | 'bigint' | 'bool' | 'bytes' | 'string';

export interface FieldOptions {
  /** The name in etcd's API, if it is not the property's name in snake case. */
  readonly json?: string;
  readonly isRepeated?: boolean;
  /** The field belongs to the message's `oneof`, so it is undefined by default and excludes the others. */
  readonly isAlternative?: boolean;
}

/** A list of names is an enum, whose values count from 0. */
export type FieldSpec = readonly [
  number: number,
  type: Scalar | readonly string[] | MessageType,
  options?: FieldOptions,
];

export type FieldSpecs<Shape> = { readonly [Property in keyof Shape]-?: FieldSpec };

interface FieldBase {
  readonly number: number;
  readonly property: string;
  readonly json: string;
  readonly isRepeated: boolean;
  readonly isAlternative: boolean;
  readonly isHeader: boolean;
}

export type Field = FieldBase &
  (
    | { readonly kind: Scalar; readonly type: undefined }
    | { readonly kind: 'enum'; readonly type: readonly string[] }
    | { readonly kind: 'message'; readonly type: MessageType }
  );

export type Message = Record<string, unknown>;

const NO_ELEMENTS: readonly unknown[] = Object.freeze([]);
const ZEROS: Readonly<Record<Scalar, unknown>> = {
  int: 0,
  bigint: 0n,
  bool: false,
  bytes: Buffer.alloc(0),
  string: '',
};

export class MessageType {
  readonly fields: Field[] = [];
  readonly byNumber: (Field | undefined)[] = [];
  /** A request in JSON may use a field's name or its camel case form. */
  readonly byJsonName = new Map<string, Field>();
  /** True if one object of this type is sent to many clients, so that its encoding is worth caching. */
  readonly isShared: boolean;
  #defaults: Message = {};

  constructor(isShared = false) {
    this.isShared = isShared;
  }

  /** Adds the fields, one for each property of `Shape`. This is separate from the constructor for recursive types. */
  define<Shape>(specs: FieldSpecs<Shape>): this {
    for (const [property, spec] of Object.entries<FieldSpec>(specs)) {
      const field = fieldOf(property, spec);
      this.fields.push(field);
      this.byNumber[field.number] = field;
      this.byJsonName.set(field.json, field);
      if (field.json.includes('_')) this.byJsonName.set(property, field);
    }
    this.#defaults = Object.fromEntries(
      this.fields.map((field) => [field.property, defaultOf(field)]),
    );
    return this;
  }

  create(): Message {
    return { ...this.#defaults };
  }

  /** Stores a decoded value in a message from `create`. */
  set(message: Message, field: Field, value: unknown): void {
    const { property } = field;
    if (field.isRepeated) {
      if (message[property] === NO_ELEMENTS) message[property] = [value];
      else (message[property] as unknown[]).push(value);
      return;
    }
    if (field.isAlternative) {
      for (const other of this.fields) if (other.isAlternative) message[other.property] = undefined;
    }
    message[property] = value;
  }
}

function fieldOf(property: string, [number, type, options = {}]: FieldSpec): Field {
  const isScalar = typeof type === 'string';
  return {
    number,
    property,
    json: options.json ?? property.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
    isRepeated: options.isRepeated ?? false,
    isAlternative: options.isAlternative ?? false,
    isHeader: property === 'header',
    kind: isScalar ? type : type instanceof MessageType ? 'message' : 'enum',
    type: isScalar ? undefined : type,
  } as Field;
}

function defaultOf(field: Field): unknown {
  if (field.isRepeated) return NO_ELEMENTS;
  if (field.isAlternative || field.kind === 'message') return undefined;
  return field.kind === 'enum' ? field.type[0] : ZEROS[field.kind];
}

/** Returns whether an encoder omits the value of a field that is not repeated. */
export function isDefault(field: Field, value: unknown): boolean {
  if (value === undefined) return true;
  if (field.isAlternative) return false;
  switch (field.kind) {
    case 'message':
      return false;
    case 'enum':
      return value === field.type[0];
    case 'bytes':
      return (value as Uint8Array).length === 0;
    default:
      return !value;
  }
}

/** Counts the parts of a request while it is decoded. */
export class PartCount {
  count = 0;

  add(): void {
    if (++this.count > PARTS_MAX) throw tooManyParts();
  }
}

export function tooManyParts(): EtcdError {
  return new EtcdError('INVALID_ARGUMENT', 'etcdserver: too many operations in txn request');
}

/** A call that breaks the rules of its encoding. As in etcd, gRPC reports it as `INTERNAL` instead. */
export class MalformedRequest extends EtcdError {}

export function malformed(problem: string): EtcdError {
  return new MalformedRequest('INVALID_ARGUMENT', `the request is malformed: ${problem}`);
}
