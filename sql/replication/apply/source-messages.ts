/**
 * Parses the messages that a publisher sends with `pgoutput`, protocol version 1. The tuples of a change stay encoded,
 * because their decoding depends on the local table at the time when the change is applied.
 */
import { PublisherError } from '../../../base/publishers.ts';
import { POSTGRES_EPOCH_UNIX_MS } from '../../../base/timestamp.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

/** A table of the publisher, as its latest Relation message described it. */
export interface SourceRelation {
  readonly schema: string;
  readonly name: string;
  readonly columns: readonly SourceColumn[];
}

export interface SourceColumn {
  readonly name: string;
  readonly typeOid: number;
  /** Whether the column is part of the replica identity. With REPLICA IDENTITY FULL, all columns are. */
  readonly isIdentity: boolean;
}

export interface RowChange {
  readonly kind: 'insert' | 'update' | 'delete';
  readonly relation: SourceRelation;
  /** The position of the commit record of the change's transaction. */
  readonly commitLsn: bigint;
  readonly message: Buffer;
  /**
   * The offset of the tuple that has the row's replica identity. That is the new tuple unless the message has an old
   * one.
   */
  readonly identityAt: number;
  /** The offset of the new tuple. Unused for a DELETE. */
  readonly newAt: number;
}

export interface Truncation {
  readonly kind: 'truncate';
  readonly relations: readonly SourceRelation[];
  readonly commitLsn: bigint;
  readonly restartsIdentity: boolean;
}

export type SourceChange = RowChange | Truncation;

export type SourceMessage =
  | SourceChange
  | { readonly kind: 'begin'; readonly commitLsn: bigint; readonly commitMs: number }
  | { readonly kind: 'commit'; readonly endLsn: bigint };

/** The first byte of each value in a tuple. A length and the data follow `text` and `binary`. */
export const VALUE_KIND = { null: 0x6e, unchanged: 0x75, text: 0x74, binary: 0x62 } as const;

const NEW_TUPLE = 0x4e;
const RESTART_IDENTITY = 2;

export class SourceParser {
  readonly #relations = new Map<number, SourceRelation>();
  /** Undefined between transactions. */
  #commitLsn: bigint | undefined;

  /** Parses the message that begins at `at`. Returns undefined for one that needs no action. */
  parse(message: Buffer, at: number): SourceMessage | undefined {
    const type = String.fromCharCode(message.readUInt8(at));
    switch (type) {
      case 'I':
        return this.#rowChange('insert', message, at + 1);
      case 'U':
        return this.#rowChange('update', message, at + 1);
      case 'D':
        return this.#rowChange('delete', message, at + 1);
      case 'T':
        return this.#truncation(message, at + 1);
      case 'B': {
        if (this.#commitLsn !== undefined) throw malformed('a transaction began inside another');
        const commitLsn = (this.#commitLsn = message.readBigUInt64BE(at + 1));
        return { kind: 'begin', commitLsn, commitMs: timeAt(message, at + 9) };
      }
      case 'C':
        if (message.readBigUInt64BE(at + 2) !== this.#inTransaction()) {
          throw malformed('a commit does not match its begin');
        }
        this.#commitLsn = undefined;
        return { kind: 'commit', endLsn: message.readBigUInt64BE(at + 10) };
      case 'R':
        this.#relations.set(message.readUInt32BE(at + 1), relationAt(message, at + 5));
        return undefined;
      // Origin, Type and Message. Values are read with the types of the local columns.
      case 'O':
      case 'Y':
      case 'M':
        return undefined;
      default:
        throw malformed(`unknown message type ${message.readUInt8(at)}`);
    }
  }

  #rowChange(kind: RowChange['kind'], message: Buffer, at: number): RowChange {
    const relation = this.#relation(message.readUInt32BE(at));
    const identityAt = at + 5;
    let newAt = identityAt;
    if (kind === 'update' && message[at + 4] !== NEW_TUPLE) {
      newAt = tupleEnd(message, identityAt, relation) + 1;
    }
    if (tupleEnd(message, newAt, relation) !== message.length)
      throw malformed('a row has the wrong length');
    return { kind, relation, commitLsn: this.#inTransaction(), message, identityAt, newAt };
  }

  #truncation(message: Buffer, at: number): Truncation {
    const relations: SourceRelation[] = [];
    for (let i = 0; i < message.readUInt32BE(at); i++) {
      relations.push(this.#relation(message.readUInt32BE(at + 5 + 4 * i)));
    }
    const restartsIdentity = (message.readUInt8(at + 4) & RESTART_IDENTITY) !== 0;
    return { kind: 'truncate', relations, commitLsn: this.#inTransaction(), restartsIdentity };
  }

  #relation(oid: number): SourceRelation {
    const relation = this.#relations.get(oid);
    if (relation === undefined) throw malformed(`relation ${oid} was not described`);
    return relation;
  }

  #inTransaction(): bigint {
    if (this.#commitLsn === undefined) throw malformed('a message is outside a transaction');
    return this.#commitLsn;
  }
}

/** Reads a PostgreSQL timestamp, and returns it in Unix milliseconds. */
export function timeAt(message: Buffer, at: number): number {
  return Number(message.readBigInt64BE(at)) / 1000 + POSTGRES_EPOCH_UNIX_MS;
}

export function malformed(problem: string): PublisherError {
  return new PublisherError(
    SQLSTATE.PROTOCOL_VIOLATION,
    `invalid message from the publisher: ${problem}`,
  );
}

/** Returns the offset after the value that begins at `at`. */
export function valueEnd(message: Buffer, at: number): number {
  const kind = message[at];
  if (kind === VALUE_KIND.text || kind === VALUE_KIND.binary)
    return at + 5 + message.readUInt32BE(at + 1);
  if (kind === VALUE_KIND.null || kind === VALUE_KIND.unchanged) return at + 1;
  throw malformed('a value has an unknown format');
}

function tupleEnd(message: Buffer, start: number, { columns }: SourceRelation): number {
  if (message.readUInt16BE(start) !== columns.length)
    throw malformed('a row has the wrong number of columns');
  let at = start + 2;
  for (let left = columns.length; left > 0; left--) at = valueEnd(message, at);
  return at;
}

function relationAt(message: Buffer, start: number): SourceRelation {
  let at = start;
  const text = (): string => {
    const [from, end] = [at, message.indexOf(0, at)];
    if (end < 0) throw malformed('a name does not end');
    at = end + 1;
    return message.toString('utf8', from, end);
  };
  const schema = text() || 'pg_catalog';
  const name = text();
  // The kind of the replica identity precedes the number of columns.
  const count = message.readUInt16BE(at + 1);
  at += 3;
  const columns = Array.from({ length: count }, (): SourceColumn => {
    const isIdentity = (message.readUInt8(at++) & 1) !== 0;
    const column = { isIdentity, name: text(), typeOid: message.readUInt32BE(at) };
    at += 8;
    return column;
  });
  return { schema, name, columns };
}
