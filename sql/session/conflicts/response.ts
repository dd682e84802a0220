/**
 * Everything that one statement sent to the client, kept so that a replay can be compared with it (TXN-21).
 *
 * The messages are flattened into a list of primitive values. Each message and each composite datum starts with its
 * kind, so two different responses never give the same list. A long list is folded into a SHA-256 digest. A short
 * response therefore costs only a copy, and is examined only if its block is replayed.
 */
import { sha256 } from '../../functions/crypto/digests.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { Row, Datum } from '../../types/datum.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { IdentityKey } from '../../types/identity.ts';
import { areIdentical, identityKey } from '../../types/identity.ts';
import type { Notice } from '../../errors/notice.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Values beyond this size are replaced by their digest. */
const UNHASHED_BYTES_MAX = threshold('response.UNHASHED_BYTES_MAX', 256 << 10, 8);

const NO_VALUES: IdentityKey[] = [];

export class Response {
  /** The command tag. It is undefined if the statement failed, or if its portal was suspended. */
  tag: string | undefined;
  /** Estimated size of all messages, including those that have been hashed. */
  bytes = 0;
  /** Estimated memory that the response occupies. */
  keptBytes = 0;
  /** True if the response includes a ParameterStatus message. */
  hasParameter = false;
  #formatOfRows: FormatContext;
  #columns: readonly ResultColumn[] | undefined;
  #values = NO_VALUES;
  /** The next index in `#values`, which the first message allocates at its own size. */
  #count = 0;

  constructor(format: FormatContext) {
    this.#formatOfRows = format;
  }

  get isEmpty(): boolean {
    return this.bytes === 0 && this.#columns === undefined;
  }

  /** True if the client has received any data other than the command tag. */
  get hasData(): boolean {
    return this.bytes > 0;
  }

  setColumns(columns: readonly ResultColumn[] | undefined, format: FormatContext): void {
    this.#columns = columns;
    this.#formatOfRows = format;
  }

  addNotice({ severity, sqlState, message, detail, hint }: Notice): void {
    this.add('notice', [severity, sqlState, message, detail ?? null, hint ?? null]);
  }

  addParameter(name: string, value: string): void {
    this.hasParameter = true;
    this.add('parameter', [name, value]);
  }

  addError(error: SqlError): void {
    const { severity, sqlState, message, detail, hint, position, context, internal } = error;
    const text = [severity, sqlState, message, detail, hint, position, context];
    const objects = [error.schema, error.table, error.column, error.dataType, error.constraint];
    const fields = [...text, ...objects, internal?.query, internal?.position, error.routine];
    this.add(
      'error',
      fields.map((field) => field ?? null),
    );
  }

  /** Returns whether a client could not tell the two responses apart. */
  isIdenticalTo(other: Response): boolean {
    return (
      (this.tag === other.tag ||
        (isBroken('TXN-21') &&
          this.tag?.startsWith('UPDATE') === true &&
          other.tag !== undefined)) &&
      areIdentical(this.#values, other.#values) &&
      hasSameContents(this.#columns, other.#columns) &&
      formatsAlike(this.#formatOfRows, other.#formatOfRows)
    );
  }

  /** Adds a message, such as a `row`. */
  add(kind: string, fields: Row, bytes = rowBytes(fields)): void {
    if (this.#values === NO_VALUES) this.#values = new Array<IdentityKey>(2 + fields.length);
    this.#addList(kind, fields);
    this.bytes += bytes;
    this.keptBytes += bytes;
    if (this.keptBytes <= UNHASHED_BYTES_MAX.value) return;
    const digest = sha256(Buffer.from(String(identityKey(this.#values)), 'utf16le'));
    this.#values = ['digest', Buffer.from(digest).toString('latin1')];
    this.#count = this.#values.length;
    this.keptBytes = 0;
  }

  /** Objects are copied, because a byte array may be a view that keeps a whole page of rows alive. */
  #addList(kind: string, datums: Row): void {
    const values = this.#values;
    values[this.#count++] = kind;
    values[this.#count++] = datums.length;
    for (let i = 0; i < datums.length; i++) {
      const datum = datums[i] as Datum;
      if (typeof datum !== 'object' || datum === null) values[this.#count++] = datum;
      else if ('elements' in datum) {
        this.#addList(`array ${datum.lengths.join()} ${datum.lowerBounds.join()}`, datum.elements);
      } else if ('oid' in datum) values[this.#count++] = `${datum.oid} ${datum.name}`;
      else values[this.#count++] = identityKey([datum]);
    }
  }
}

/** Compares the format settings that are not reported. A change of the others is a ParameterStatus message. */
function formatsAlike(a: FormatContext, b: FormatContext): boolean {
  return a.extraFloatDigits === b.extraFloatDigits && a.byteaOutput === b.byteaOutput;
}

/**
 * Compares plain data, such as columns and types. Comparing type OIDs would not be enough: the datum of an enum is a
 * rank, and its label comes from the type.
 */
export function hasSameContents(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (!isPlainData(a) || !isPlainData(b)) return false;
  const keys = new Set([...Object.keys(a), ...Object.keys(b)]);
  return [...keys].every((key) => hasSameContents(a[key], b[key]));
}

function isPlainData(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false;
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
}
