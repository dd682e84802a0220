/** Format 2 of `wal2json`: one JSON object for each change, and for the beginning and the end of a transaction. */
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { LogicalMessage } from '../../../functions/session-hooks.ts';
import type { Row } from '../../../types/datum.ts';
import { formatLsn, LSN_OFFSET, lsnOf, xidOf } from '../../../catalog/replication/lsn.ts';
import { type PluginHost, textUpToNul } from '../plugin.ts';
import { perRelation, type Relation, type RelationChange } from '../relation.ts';
import { jsonColumnsOf, type JsonColumn } from './columns.ts';
import type { Wal2jsonFlags, Wal2jsonOptions } from './options.ts';

const ACTIONS = { insert: 'I', update: 'U', delete: 'D' };

/** The constant parts of a table's records. */
interface JsonTable {
  readonly names: string;
  readonly primaryKey: string;
  readonly columns: readonly ((row: Row) => string)[];
  readonly identity: readonly ((row: Row) => string)[];
}

export class Format2 {
  readonly #host: PluginHost;
  readonly #flags: Wal2jsonFlags;
  readonly #tableOf: (relation: Relation) => JsonTable;
  /** The members that every record of the current transaction has. */
  #transaction = '';

  constructor(host: PluginHost, options: Wal2jsonOptions) {
    this.#host = host;
    this.#flags = options.flags;
    this.#tableOf = perRelation((relation) =>
      jsonTableOf(relation, jsonColumnsOf(relation, options, host.printer), options.flags),
    );
  }

  begin(ts: Timestamp): void {
    this.#setTransaction(
      xidOf(ts),
      this.#flags['include-timestamp'] ? `"${this.#host.printer.commitTime(ts)}"` : null,
      0,
    );
    this.#boundary('B', ts, LSN_OFFSET.begin);
  }

  commit(ts: Timestamp): void {
    this.#boundary('C', ts, LSN_OFFSET.end);
  }

  truncate(ts: Timestamp, offset: number, relations: readonly Relation[]): void {
    for (const relation of relations)
      this.#host.out.text(
        ts,
        offset,
        `${this.#head('T', ts, offset)}${this.#tableOf(relation).names}}`,
      );
  }

  change(ts: Timestamp, offset: number, change: RelationChange): void {
    const { kind, relation, row, oldRelation, old } = change;
    const { names, columns, primaryKey } = this.#tableOf(relation);
    let text = this.#head(ACTIONS[kind], ts, offset) + names;
    if (row !== undefined) text += `,"columns":[${columns.map((print) => print(row)).join()}]`;
    if (old !== undefined) {
      const { identity } = this.#tableOf(oldRelation);
      text += `,"identity":[${identity.map((print) => print(old)).join()}]`;
    }
    this.#host.out.text(ts, offset, `${text}${primaryKey}}`);
  }

  message(
    ts: Timestamp,
    offset: number,
    { isTransactional, prefix, content }: LogicalMessage,
  ): void {
    if (!isTransactional) this.#setTransaction(null, null, null);
    const members = JSON.stringify({
      transactional: isTransactional,
      prefix,
      content: textUpToNul(content),
    });
    this.#host.out.text(ts, offset, `${this.#head('M', ts, offset)},${members.slice(1)}`);
  }

  #setTransaction(xid: number | null, time: string | null, origin: number | null): void {
    const flags = this.#flags;
    this.#transaction =
      (flags['include-xids'] ? `,"xid":${xid}` : '') +
      (flags['include-timestamp'] ? `,"timestamp":${time}` : '') +
      (flags['include-origin'] ? `,"origin":${origin}` : '');
  }

  #boundary(action: string, ts: Timestamp, offset: number): void {
    if (!this.#flags['include-transaction']) return;
    const next = this.#flags['include-lsn'] ? `,"nextlsn":"${formatLsn(lsnOf(ts))}"` : '';
    this.#host.out.text(ts, offset, `${this.#head(action, ts, LSN_OFFSET.commit)}${next}}`);
  }

  #head(action: string, ts: Timestamp, offset: number): string {
    const lsn = this.#flags['include-lsn'] ? `,"lsn":"${formatLsn(lsnOf(ts, offset))}"` : '';
    return `{"action":"${action}"${this.#transaction}${lsn}`;
  }
}

function jsonTableOf(
  { table }: Relation,
  columns: readonly JsonColumn[],
  flags: Wal2jsonFlags,
): JsonTable {
  const headOf = ({ name, type, typeOid }: JsonColumn): string =>
    `{"name":${name}` +
    (flags['include-types'] ? `,"type":${type}` : '') +
    (flags['include-type-oids'] ? `,"typeoid":${typeOid}` : '');
  const detailsOf = (column: JsonColumn): string =>
    (flags['include-not-null'] ? `,"optional":${column.isOptional}` : '') +
    (flags['include-column-positions'] ? `,"position":${column.position}` : '') +
    (flags['include-default'] ? `,"default":${column.default}` : '');
  const printerOf = (column: JsonColumn, details: string): ((row: Row) => string) => {
    const head = `${headOf(column)},"value":`;
    return (row) => `${head}${column.valueIn(row)}${details}}`;
  };
  const primaryKey = columns
    .filter((each) => each.isInPrimaryKey)
    .map((each) => `${headOf(each)}}`);
  const schema = flags['include-schemas'] ? `,"schema":${JSON.stringify(table.schema)}` : '';
  return {
    names: `${schema},"table":${JSON.stringify(table.name)}`,
    primaryKey: flags['include-pk'] ? `,"pk":[${primaryKey.join()}]` : '',
    columns: columns.map((each) => printerOf(each, detailsOf(each))),
    identity: columns.filter((each) => each.isKey).map((each) => printerOf(each, '')),
  };
}
