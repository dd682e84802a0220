/** Format 1 of `wal2json`: one JSON object for each transaction. With `write-in-chunks`, it is split at each change. */
import { ByteWriter } from '../../../../base/bytes.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { LogicalMessage } from '../../../functions/session-hooks.ts';
import type { Row } from '../../../types/datum.ts';
import { formatLsn, LSN_OFFSET, lsnOf, xidOf } from '../../../catalog/replication/lsn.ts';
import { type PluginHost, textUpToNul } from '../plugin.ts';
import { perRelation, type Relation, type RelationChange } from '../relation.ts';
import { jsonColumnsOf, type JsonColumn } from './columns.ts';
import type { Wal2jsonFlags, Wal2jsonOptions } from './options.ts';

/** The largest message for a whole transaction, which has to be assembled in memory. */
const WAL2JSON_MESSAGE_BYTES_MAX = 128 << 20;

/** A member of a JSON object, or false if the options leave it out. */
type Member = string | false;

export class Format1 {
  readonly #host: PluginHost;
  readonly #flags: Wal2jsonFlags;
  readonly #tableOf: (relation: Relation) => {
    readonly columns: readonly JsonColumn[];
    /** The members before the values. They are the same for every change. */
    readonly names: readonly Member[];
    readonly descriptions: readonly Member[];
    readonly primaryKey: Member;
  };
  readonly #message = new ByteWriter();
  #isFirstChange = true;

  constructor(host: PluginHost, options: Wal2jsonOptions) {
    this.#host = host;
    this.#flags = options.flags;
    this.#tableOf = perRelation((relation) => {
      const columns = jsonColumnsOf(relation, options, host.printer);
      const { schema, name } = relation.table;
      const names = [
        this.#flags['include-schemas'] && this.#member('schema', JSON.stringify(schema)),
        this.#member('table', JSON.stringify(name)),
      ];
      const descriptions = this.#describe(columns);
      return { columns, names, descriptions, primaryKey: this.#primaryKey(relation, columns) };
    });
  }

  begin(ts: Timestamp): void {
    const flags = this.#flags;
    const members = [
      flags['include-xids'] && this.#member('xid', xidOf(ts)),
      flags['include-lsn'] && this.#member('nextlsn', `"${formatLsn(lsnOf(ts))}"`),
      flags['include-timestamp'] &&
        this.#member('timestamp', `"${this.#host.printer.commitTime(ts)}"`),
      flags['include-origin'] && this.#member('origin', 0),
      this.#member('change', '['),
    ];
    this.#isFirstChange = true;
    this.#write(ts, LSN_OFFSET.begin, `{${this.#members(members, 1)}`);
  }

  change(ts: Timestamp, offset: number, change: RelationChange): void {
    const { kind, relation, row, oldRelation, old } = change;
    const { columns, names, descriptions, primaryKey } = this.#tableOf(relation);
    const members = [
      this.#member('kind', `"${kind}"`),
      ...names,
      ...(row
        ? [...descriptions, this.#list('columnvalues', columns, (each) => each.valueIn(row))]
        : []),
      primaryKey,
      old !== undefined && this.#oldKeys(oldRelation, old),
    ];
    this.#writeChange(ts, offset, members);
  }

  message(
    ts: Timestamp,
    offset: number,
    { isTransactional, prefix, content }: LogicalMessage,
  ): void {
    const members = [
      this.#member('kind', '"message"'),
      this.#member('transactional', String(isTransactional)),
      this.#member('prefix', JSON.stringify(prefix)),
      this.#member('content', JSON.stringify(textUpToNul(content))),
    ];
    if (isTransactional) this.#writeChange(ts, offset, members);
    else {
      const list = `[${this.#newLine(2)}${this.#object(members, 2)}${this.#newLine(1)}]`;
      this.#host.out.text(ts, offset, this.#object([this.#member('change', list)], 0));
    }
  }

  #writeChange(ts: Timestamp, offset: number, members: readonly Member[]): void {
    const comma = this.#isFirstChange ? '' : ',';
    this.#isFirstChange = false;
    this.#write(ts, offset, this.#indent(2) + comma + this.#object(members, 2));
  }

  commit(ts: Timestamp): void {
    const { out } = this.#host;
    this.#write(ts, LSN_OFFSET.end, `${this.#indent(1)}]${this.#newLine(0)}}`);
    if (this.#flags['write-in-chunks']) return;
    out.writer.raw(this.#message.view());
    out.end(ts, LSN_OFFSET.end);
    this.#message.reset();
  }

  #write(ts: Timestamp, offset: number, text: string): void {
    if (this.#flags['write-in-chunks']) {
      this.#host.out.text(ts, offset, text);
      return;
    }
    const { longValues } = this.#host.out;
    if (this.#message.length + longValues.sizeOf(text) > WAL2JSON_MESSAGE_BYTES_MAX) {
      throw new SqlError(
        SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
        `the transaction at ${formatLsn(lsnOf(ts, LSN_OFFSET.commit))} exceeds the ${WAL2JSON_MESSAGE_BYTES_MAX >> 20} MiB that wal2json can send as one message`,
        { hint: 'Use the option format-version = 2, or write-in-chunks.' },
      );
    }
    longValues.write(this.#message, offset === LSN_OFFSET.end ? text : text + this.#newLine(0));
  }

  #describe(columns: readonly JsonColumn[]): Member[] {
    const flags = this.#flags;
    return [
      ...this.#namesAndTypes('column', columns),
      flags['include-column-positions'] &&
        this.#list('columnpositions', columns, (each) => each.position),
      flags['include-not-null'] &&
        this.#list('columnoptionals', columns, (each) => String(each.isOptional)),
      flags['include-default'] && this.#list('columndefaults', columns, (each) => each.default),
    ];
  }

  #primaryKey({ identity }: Relation, columns: readonly JsonColumn[]): Member {
    const key = columns.filter((each) => each.isInPrimaryKey);
    if (!this.#flags['include-pk'] || key.length === 0 || identity !== 'default') return false;
    const members = [
      this.#list('pknames', key, (each) => each.name),
      this.#list('pktypes', key, (each) => each.type),
    ];
    return this.#member('pk', this.#object(members, 3));
  }

  #oldKeys(relation: Relation, old: Row): string {
    const { columns } = this.#tableOf(relation);
    const key = columns.filter(
      (each, i) => each.isKey && old[relation.columns[i]?.ordinal ?? 0] !== null,
    );
    const values = this.#list('keyvalues', key, (each) => each.valueIn(old));
    return this.#member('oldkeys', this.#object([...this.#namesAndTypes('key', key), values], 3));
  }

  #namesAndTypes(prefix: string, columns: readonly JsonColumn[]): Member[] {
    const flags = this.#flags;
    return [
      this.#list(`${prefix}names`, columns, (each) => each.name),
      flags['include-types'] && this.#list(`${prefix}types`, columns, (each) => each.type),
      flags['include-type-oids'] &&
        this.#list(`${prefix}typeoids`, columns, (each) => each.typeOid),
    ];
  }

  #list(
    name: string,
    columns: readonly JsonColumn[],
    itemOf: (column: JsonColumn) => string | number,
  ): string {
    const items = columns.map(itemOf).join(this.#flags['pretty-print'] ? ', ' : ',');
    return this.#member(name, `[${items}]`);
  }

  #member(name: string, value: string | number): string {
    return `"${name}":${this.#flags['pretty-print'] ? ' ' : ''}${value}`;
  }

  #object(members: readonly Member[], depth: number): string {
    return `{${this.#members(members, depth + 1)}${this.#newLine(depth)}}`;
  }

  #members(members: readonly Member[], depth: number): string {
    const newLine = this.#newLine(depth);
    return newLine + members.filter((each) => each !== false).join(`,${newLine}`);
  }

  #newLine(depth: number): string {
    return this.#flags['pretty-print'] ? `\n${this.#indent(depth)}` : '';
  }

  #indent(depth: number): string {
    return this.#flags['pretty-print'] ? '\t'.repeat(depth) : '';
  }
}
