/** Prints values and type names for output plugins, by the consumer's settings and the catalog as of each commit. */
import type { Timestamp } from '../../../base/timestamp.ts';
import { isReg, withNames } from '../../binder/named-oids.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { Datum } from '../../types/datum.ts';
import type { FormatContext, ObjectNames } from '../../types/format-context.ts';
import { TIMESTAMPTZ, type SqlType } from '../../types/sql-type.ts';
import { encodeText, isPlainString, textEncoderFor } from '../../types/text-format.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import { catalogNameOf } from '../../types/type-registry.ts';
import { namedPart, userTypeName } from '../../types/user-types.ts';
import { commitMicros } from '../../catalog/replication/lsn.ts';
import type { LongValues } from './long-values.ts';
import type { RelationChange } from './relation.ts';

export type Print = (value: Datum) => string;

interface PrinterOptions {
  readonly format: FormatContext;
  readonly encoding: TextEncoding;
}

export class ValuePrinter {
  readonly encoding: TextEncoding;
  readonly longValues: LongValues;
  readonly #format: FormatContext;
  readonly #names: Pick<ObjectNames, 'nameOf'>;

  constructor(
    { format, encoding }: PrinterOptions,
    names: Pick<ObjectNames, 'nameOf'>,
    longValues: LongValues,
  ) {
    this.longValues = longValues;
    this.encoding = encoding;
    this.#format = format;
    this.#names = names;
  }

  /** Returns the function that prints the values of a type, except for NULL. */
  of(type: SqlType): Print {
    if (isPlainString(type)) return (value) => value as string;
    const encode = textEncoderFor(type);
    const format = this.#format;
    if (isReg(type)) return (value) => encode(withNames(type, value, this.#names), format);
    return (value) => encode(value, format);
  }

  /** Like `of`, for a text that goes to `longValues.write`. `escape` may get it in pieces. */
  escaped(type: SqlType, escape: (piece: string) => string): Print {
    const { longValues } = this;
    const print = this.of(type);
    if (type.name !== 'bytea') return (value) => longValues.text(print(value), escape);
    const prefixLength = print(new Uint8Array(0)).length;
    return (value) =>
      longValues.bytes(value as Uint8Array, (piece, isFirst) =>
        escape(print(piece).slice(isFirst ? 0 : prefixLength)),
      );
  }

  commitTime(ts: Timestamp): string {
    return encodeText(TIMESTAMPTZ, BigInt(commitMicros(ts)), this.#format);
  }

  /** Whether an update has to name its old row, because the replica identity is FULL or its value has changed. */
  needsOldKey({ relation, row, oldRelation, old }: RelationChange): boolean {
    if (relation.identity === 'full') return true;
    return relation.keys.some(({ ordinal, type }, i) => {
      const [now, before] = [row?.[ordinal] ?? null, old?.[ordinal] ?? null];
      const oldType = oldRelation.keys[i]?.type ?? type;
      if (now === null || before === null) return now !== before;
      if (now === before && type === oldType) return false;
      return this.of(type)(now) !== this.of(oldType)(before);
    });
  }
}

/** Adds the schema to a type's name if the default search path does not find the type. */
export function withTypeSchema(type: SqlType, name: string): string {
  const schema = userTypeName(namedPart(type))?.schema ?? 'pg_catalog';
  return ['public', 'pg_catalog'].includes(schema) ? name : `${quoteIdentifier(schema)}.${name}`;
}

const UNQUOTED = ['int2', 'int4', 'int8', 'oid', 'float4', 'float8', 'numeric'];

/** Whether the text plugins print a type's values without quotes. They quote those of a domain over such a type. */
export function isUnquotedNumber(type: SqlType): boolean {
  return userTypeName(type) === undefined && UNQUOTED.includes(catalogNameOf(type));
}
