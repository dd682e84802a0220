/**
 * Sends a `RowChange` to the leader of its row. The *body* is the same for all executions, so a leader caches it by its
 * hash, and asks for it only on a miss. An execution is encoded as:
 *
 *   tag, hash, the body or an empty text
 *   the row's key or the proposed row; the parameters; the versions of the referenced tables
 *   the start times of the transaction and the statement, the time zone; the search path for triggers
 *
 * The gateway evaluates every part of an expression that does not depend on the row, and sends it as a parameter. The
 * leader therefore needs no session for `now()`, a setting or the cast of a literal.
 */
import { sha256 } from '../functions/crypto/digests.ts';
import { ByteWriter, type ByteReader } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import { PROGRAM_TAG } from '../../base/kv/row-programs.ts';
import type { Key } from '../../base/span.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { isVolatile } from '../algebra/walk.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { NO_ROW } from '../compile/frame.ts';
import { ScalarCodec, portableScalar } from '../compile/scalar-codec.ts';
import { SqlError } from '../errors/sql-error.ts';
import { EvaluationWait } from '../exec/evaluation-wait.ts';
import { readRow, writeRow } from '../exec/spill/datum-codec.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import type { Row } from '../types/datum.ts';
import { rowBytes } from '../types/datum-size.ts';
import { resolveTimeZone } from '../types/zones/zone-names.ts';
import type { ProgramClock } from './no-session.ts';
import type { ChangeArguments, CompiledChange, RowChange } from './row-change.ts';
import { WRITE_BYTES_MAX } from './row-effects.ts';
import { SlotExpressions } from './slot-expressions.ts';
import { readList, writeFence, readFence } from '../../base/kv/field-codec.ts';
import { threshold } from '../../base/thresholds.ts';

/** A change with a longer body runs at a leader only on its own node. */
const BODY_LENGTH_MAX = threshold('change-codec.BODY_LENGTH_MAX', 32 << 10, 128);
const HASH_BYTES = 16;

const out = new ByteWriter(512);

export class ChangeEncoder {
  /** The leaders that are known to have the body. */
  readonly knownAt = new Set<NodeId>();
  readonly #table: TableFence;
  /** Undefined if the change cannot run on another node. */
  readonly #body: string | undefined;
  readonly #hash: Uint8Array;
  readonly #parameters: SlotExpressions;

  constructor({ table, change }: CompiledChange) {
    const parameters: Scalar[] = [];
    this.#table = codecOf(table).fence;
    this.#body = bodyOf(table, change, parameters);
    const hashed = `${table.id} ${table.version} ${this.#body}`;
    this.#hash = sha256(Buffer.from(hashed)).subarray(0, HASH_BYTES);
    this.#parameters = new SlotExpressions(this.#body === undefined ? [] : parameters);
  }

  /** Returns undefined if this execution cannot run on another node. */
  encode(
    { frame, key, row = NO_ROW, links }: ChangeArguments,
    searchPath: readonly string[],
    leader: NodeId | undefined,
  ): Uint8Array | undefined {
    if (this.#body === undefined) return undefined;
    let parameters: Row;
    try {
      parameters = this.#parameters.evaluate(NO_ROW, frame);
    } catch (error) {
      // The statement may never need this value, for example if its row does not exist.
      if (error instanceof SqlError || error instanceof EvaluationWait) return undefined;
      throw error;
    }
    if (rowBytes(parameters) + rowBytes(row) > WRITE_BYTES_MAX.value) return undefined;
    out.reset();
    out.u8(PROGRAM_TAG.change);
    out.bytes(this.#hash);
    out.text(leader !== undefined && this.knownAt.has(leader) ? '' : this.#body);
    writeFence(out, this.#table);
    out.key(key ?? '');
    writeRow(out, row);
    writeRow(out, parameters);
    out.varint(links.length);
    for (const { to } of links) writeFence(out, codecOf(to).fence);
    out.f64(Number(frame.ctx.transactionMicros));
    out.f64(Number(frame.ctx.statementMicros));
    out.text(frame.ctx.timeZone.name);
    writeRow(out, searchPath);
    return out.take();
  }
}

/** Appends the expressions that become the body's parameters. Returns undefined if the change cannot be encoded. */
function bodyOf(
  table: TableDescriptor,
  change: RowChange,
  parameters: Scalar[],
): string | undefined {
  const { conditions, set, returning } = change;
  if ([...conditions, ...set.map(({ expr }) => expr), ...returning].some(isVolatile))
    return undefined;
  const portable = (scalar: Scalar): Scalar =>
    portableScalar(
      scalar,
      (slot) => slot,
      (part) => parameters.push(part) - 1,
    );
  const sent: RowChange = {
    ...change,
    conditions: conditions.map(portable),
    set: set.map(({ ordinal, expr }) => ({ ordinal, expr: portable(expr) })),
    returning: returning.map(portable),
  };
  try {
    const body = JSON.stringify(sent, codecFor(table).replacer);
    return body.length > BODY_LENGTH_MAX.value ? undefined : body;
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

/** Throws `SqlError` if the body uses an object that this release does not know. */
export function decodeBody(body: string, table: TableDescriptor): RowChange {
  return JSON.parse(body, codecFor(table).reviver) as RowChange;
}

function codecFor({ columns }: TableDescriptor): ScalarCodec {
  return new ScalarCodec(columns.map(({ type }) => type));
}

export interface ReceivedChange {
  readonly hash: string;
  readonly body: string;
  readonly table: TableFence;
  /** Empty for an upsert, which has `row` instead. */
  readonly key: Key;
  readonly row: Row;
  readonly parameters: Row;
  readonly referenced: readonly TableFence[];
  /** Undefined if this node does not know the time zone. */
  readonly clock: ProgramClock | undefined;
  readonly searchPath: readonly string[];
}

/** Reads what follows the tag. */
export function decodeChange(reader: ByteReader): ReceivedChange {
  return {
    hash: reader.key(),
    body: reader.text(),
    table: readFence(reader),
    key: reader.key(),
    row: readRow(reader),
    parameters: readRow(reader),
    referenced: readList(reader, readFence),
    clock: readClock(reader),
    searchPath: readRow(reader) as readonly string[],
  };
}

function readClock(reader: ByteReader): ProgramClock | undefined {
  const transactionMicros = BigInt(Math.trunc(reader.f64()));
  const statementMicros = BigInt(Math.trunc(reader.f64()));
  const timeZone = resolveTimeZone(reader.text());
  return timeZone && { transactionMicros, statementMicros, timeZone };
}
