/**
 * The `pgoutput` plugin, which PostgreSQL's subscribers use. The formats are in the section "Logical Replication
 * Message Formats" of PostgreSQL's manual. Transactions are sent after their commit, so protocol versions 1 to 4 are
 * the same.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { PublicationDescriptor, Publishing } from '../../catalog/publications.ts';
import { publishingOf } from '../../catalog/publications.ts';
import { notSupported, SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Descriptors } from '../../feed/followed-tables.ts';
import type { LogicalMessage } from '../../functions/session-hooks.ts';
import { splitNames } from '../../parser/names/name-lists.ts';
import { binaryEncoderFor } from '../../types/binary-format.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { typeOid, withoutDomain, type SqlType } from '../../types/sql-type.ts';
import { catalogNameOf } from '../../types/type-registry.ts';
import { namedPart, userTypeName } from '../../types/user-types.ts';
import { commitMicros, LSN_OFFSET, lsnHigh, lsnLow, xidOf } from '../../catalog/replication/lsn.ts';
import { OptionReader, type Output, type Plugin, type PluginHost } from './plugin.ts';
import {
  perRelation,
  withFullIdentity,
  type Relation,
  type RelationChange,
  type RelationColumn,
} from './relation.ts';
import type { ValuePrinter } from './value-printer.ts';

const OPTIONS = [
  'proto_version',
  'publication_names',
  'binary',
  'messages',
  'streaming',
  'two_phase',
  'origin',
] as const;
const VERSION_MAX = 4;
/** Types with lower OIDs are the same in every PostgreSQL, and need no Type message. */
const FIRST_UNKNOWN_OID = 10_000;

const code = (letter: string): number => letter.charCodeAt(0);
const MESSAGE = {
  begin: code('B'),
  commit: code('C'),
  relation: code('R'),
  type: code('Y'),
  insert: code('I'),
  update: code('U'),
  delete: code('D'),
  truncate: code('T'),
  logical: code('M'),
};
const TUPLE = { new: code('N'), key: code('K'), old: code('O') };
const VALUE = { null: code('n'), text: code('t'), binary: code('b') };

interface ColumnWriter extends Pick<RelationColumn, 'ordinal' | 'isKey'> {
  readonly kind: number;
  write(value: Datum, writer: ByteWriter): void;
}

export class Pgoutput implements Plugin {
  readonly publicationNames: readonly string[];
  readonly acceptsMessage: Plugin['acceptsMessage'];
  readonly #host: PluginHost;
  readonly #out: Output;
  readonly #printer: ValuePrinter;
  readonly #isBinary: boolean;
  readonly #writersOf = perRelation(({ columns }) => columns.map((each) => this.#writerOf(each)));
  readonly #preambleOf = perRelation((relation) => this.#preamble(relation));
  /** The description of each table that the consumer has last received. It is freed with that table version. */
  readonly #described = new WeakMap<TableDescriptor, Relation>();

  constructor(host: PluginHost) {
    this.#host = host;
    this.#out = host.out;
    this.#printer = host.printer;
    const options = new OptionReader('pgoutput', host.options, OPTIONS);
    checkProtocol(options);
    this.acceptsMessage = options.flag('messages') ? () => true : undefined;
    this.#isBinary = options.flag('binary');
    const names = splitNames(options.text('publication_names') ?? '', ',');
    if (names === undefined) throw new SqlError('42602', 'invalid publication_names syntax');
    if (names.length === 0) {
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'publication_names parameter missing', {
        hint: 'Pass the option publication_names with a list of publications.',
      });
    }
    this.publicationNames = names;
  }

  select(descriptors: Descriptors): (table: TableDescriptor) => Publishing | undefined {
    const publications = [...descriptors.values()].filter(
      (each): each is PublicationDescriptor =>
        each.kind === 'publication' && this.publicationNames.includes(each.name),
    );
    return (table) => publishingOf(table, publications, (id) => descriptors.get(id));
  }

  begin(ts: Timestamp): void {
    const { writer } = this.#out;
    writer.u8(MESSAGE.begin);
    writeLsn(writer, ts, LSN_OFFSET.commit);
    writeTime(writer, ts);
    writer.u32(xidOf(ts));
    this.#out.end(ts, LSN_OFFSET.begin);
  }

  commit(ts: Timestamp): void {
    const { writer } = this.#out;
    writer.u8(MESSAGE.commit);
    writer.u8(0);
    writeLsn(writer, ts, LSN_OFFSET.commit);
    writeLsn(writer, ts, LSN_OFFSET.end);
    writeTime(writer, ts);
    this.#out.end(ts, LSN_OFFSET.end);
  }

  message(
    ts: Timestamp,
    offset: number,
    { isTransactional, prefix, content }: LogicalMessage,
  ): void {
    const { writer } = this.#out;
    writer.u8(MESSAGE.logical);
    writer.u8(Number(isTransactional));
    writeLsn(writer, ts, offset);
    writer.raw(this.#printer.encoding.encode(prefix));
    writer.u8(0);
    writer.u32(content.length);
    writer.raw(content);
    this.#out.end(ts, offset);
  }

  truncate(ts: Timestamp, offset: number, relations: readonly Relation[]): void {
    for (const relation of relations) this.#describe(ts, offset, relation);
    const { writer } = this.#out;
    writer.u8(MESSAGE.truncate);
    writer.u32(relations.length);
    // The feed does not know whether the statement had CASCADE or RESTART IDENTITY. It lists every truncated table.
    writer.u8(0);
    for (const { table } of relations) writer.u32(table.id);
    this.#out.end(ts, offset);
  }

  change(ts: Timestamp, offset: number, change: RelationChange): void {
    const { kind, relation, row, oldRelation, old } = change;
    if (old !== undefined && relation.keys.length === 0 && relation.identity !== 'full') {
      // The table lost its replica identity in this transaction, or only its partitions have one.
      const [full, oldFull] = [withFullIdentity(relation), withFullIdentity(oldRelation)];
      this.change(ts, offset, { ...change, relation: full, oldRelation: oldFull });
      return;
    }
    this.#describe(ts, offset, relation);
    const { writer } = this.#out;
    writer.u8(MESSAGE[kind]);
    writer.u32(relation.table.id);
    if (old !== undefined && (row === undefined || this.#printer.needsOldKey(change)))
      this.#writeTuple(relation.identity === 'full' ? TUPLE.old : TUPLE.key, oldRelation, old);
    if (row !== undefined) this.#writeTuple(TUPLE.new, relation, row);
    this.#out.end(ts, offset);
  }

  #writeTuple(tuple: number, relation: Relation, row: Row): void {
    const { writer } = this.#out;
    const columns = this.#writersOf(relation);
    writer.u8(tuple);
    writer.u16(columns.length);
    for (const column of columns) {
      const value = row[column.ordinal] ?? null;
      if (value === null || (tuple === TUPLE.key && !column.isKey)) {
        writer.u8(VALUE.null);
        continue;
      }
      writer.u8(column.kind);
      const start = writer.beginSized();
      column.write(value, writer);
      writer.endSized(start);
    }
  }

  #writerOf({ column, ordinal, type, isKey }: RelationColumn): ColumnWriter {
    const { encoding } = this.#printer;
    // A subscriber can read the text of a converted column's old value, but not its binary form.
    if (this.#isBinary && typeOid(type) === typeOid(column.type)) {
      const encode = binaryEncoderFor(type);
      const write: ColumnWriter['write'] = (value, writer) => encode(value, writer, encoding);
      return { ordinal, isKey, kind: VALUE.binary, write };
    }
    const isUtf8 = encoding.name === 'UTF8';
    const print = isUtf8 ? this.#printer.escaped(type, (piece) => piece) : this.#printer.of(type);
    const write: ColumnWriter['write'] = isUtf8
      ? (value, writer) => this.#out.longValues.write(writer, print(value))
      : (value, writer) => writer.raw(encoding.encode(print(value)));
    return { ordinal, isKey, kind: VALUE.text, write };
  }

  /** Sends the Type and Relation messages of a table, unless the consumer has them for this version of it. */
  #describe(ts: Timestamp, offset: number, relation: Relation): void {
    const last = this.#described.get(relation.table);
    if (last === relation) return;
    this.#described.set(relation.table, relation);
    const messages = this.#preambleOf(relation);
    if (last !== undefined && this.#preambleOf(last).at(-1) === messages.at(-1)) return;
    for (const message of messages) {
      this.#out.writer.latin1(message);
      this.#out.end(ts, offset, true);
    }
  }

  /** Returns the messages as binary strings. The Relation message is the last. */
  #preamble({ table, identity, columns }: Relation): string[] {
    const writer = new ByteWriter();
    const writeName = (name: string): void => {
      writer.raw(this.#host.printer.encoding.encode(name));
      writer.u8(0);
    };
    const finish = (): string => {
      const message = writer.view().latin1Slice();
      writer.reset();
      return message;
    };
    const unknown = columns.filter(({ type }) => typeOid(type) >= FIRST_UNKNOWN_OID);
    const types = unknown.map(({ type }) => {
      const base = withoutDomain(type);
      writer.u8(MESSAGE.type);
      writer.u32(typeOid(type));
      writeName(schemaOf(base));
      writeName(catalogNameOf(base));
      return finish();
    });
    writer.u8(MESSAGE.relation);
    writer.u32(table.id);
    writeName(table.schema);
    writeName(table.name);
    writer.u8(code(identity));
    writer.u16(columns.length);
    for (const { column, type, isKey } of columns) {
      writer.u8(Number(isKey));
      writeName(column.name);
      writer.u32(typeOid(type));
      writer.u32((type.domain === undefined ? type.modifier : -1) >>> 0);
    }
    return [...types, finish()];
  }
}

/** The protocol writes `pg_catalog` as an empty name. */
function schemaOf(type: SqlType): string {
  const schema = userTypeName(namedPart(type))?.schema ?? '';
  return schema === 'pg_catalog' ? '' : schema;
}

function checkProtocol(options: OptionReader<(typeof OPTIONS)[number]>): void {
  const text = options.text('proto_version') ?? '0';
  const hint = `Use a number from 1 to ${VERSION_MAX}.`;
  if (!/^\d+$/.test(text)) throw options.invalid('proto_version', hint);
  const version = Number(text);
  if (version < 1 || version > VERSION_MAX) {
    const supported = version < 1 ? '1 or higher' : `${VERSION_MAX} or lower`;
    const message = `client sent proto_version=${version} but we only support protocol ${supported}`;
    throw notSupported(message, `Pass the option proto_version. ${hint}`);
  }
  if (options.flag('two_phase'))
    throw notSupported('two-phase decoding is not supported', 'Leave out the option two_phase.');
  // This option changes nothing, because transactions are sent after their commit.
  if (options.text('streaming')?.toLowerCase() !== 'parallel') options.flag('streaming');
  if ((options.text('origin') ?? 'any').toLowerCase() !== 'any') {
    throw notSupported(
      'changes cannot be filtered by their origin',
      'Use origin = any. Replication in both directions at once is not supported.',
    );
  }
}

function writeLsn(writer: ByteWriter, ts: Timestamp, offset: number): void {
  writer.u32(lsnHigh(ts));
  writer.u32(lsnLow(ts, offset));
}

function writeTime(writer: ByteWriter, ts: Timestamp): void {
  const micros = commitMicros(ts);
  writer.u32(Math.floor(micros / 2 ** 32));
  writer.u32(micros % 2 ** 32);
}
