/** The `test_decoding` plugin, which prints each change as a line of text. */
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { PUBLISHED_OPERATIONS, type Publishing } from '../../catalog/publications.ts';
import type { LogicalMessage } from '../../functions/session-hooks.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { catalogNameOf, displayName } from '../../types/type-registry.ts';
import { LSN_OFFSET, xidOf } from '../../catalog/replication/lsn.ts';
import {
  OptionReader,
  originFilterError,
  publishWhole,
  type Plugin,
  type PluginHost,
} from './plugin.ts';
import { perRelation, type Relation, type RelationChange } from './relation.ts';
import {
  isUnquotedNumber,
  withTypeSchema,
  type Print,
  type ValuePrinter,
} from './value-printer.ts';

/** These options change nothing, because Quorate has no empty transactions or uncommitted changes to show. */
const IGNORED = ['skip-empty-xacts', 'include-rewrites', 'stream-changes', 'force-binary'] as const;

export class TestDecoding implements Plugin {
  readonly publicationNames = [];
  readonly acceptsMessage = (): boolean => true;
  readonly #host: PluginHost;
  readonly #includesXids: boolean;
  readonly #includesTime: boolean;
  readonly #columnsOf = perRelation(({ columns }) =>
    columns.map(({ column, ordinal, type, isKey }) => ({
      label: ` ${quoteIdentifier(column.name)}[${withTypeSchema(type, displayName(type))}]:`,
      print: literalPrinter(type, this.#host.printer),
      ordinal,
      isKey,
    })),
  );

  constructor(host: PluginHost) {
    this.#host = host;
    const names = ['include-xids', 'include-timestamp', 'only-local', ...IGNORED] as const;
    const options = new OptionReader('test_decoding', host.options, names);
    this.#includesXids = options.flag('include-xids', true);
    this.#includesTime = options.flag('include-timestamp');
    if (options.flag('only-local')) throw originFilterError('only-local');
    for (const name of IGNORED) options.flag(name);
  }

  select(): (table: TableDescriptor) => Publishing | undefined {
    const operations = new Set(PUBLISHED_OPERATIONS);
    return (table) => publishWhole(table, operations);
  }

  begin(ts: Timestamp): void {
    this.#host.out.text(ts, LSN_OFFSET.begin, `BEGIN${this.#xid(ts)}`);
  }

  commit(ts: Timestamp): void {
    const time = this.#includesTime ? ` (at ${this.#host.printer.commitTime(ts)})` : '';
    this.#host.out.text(ts, LSN_OFFSET.end, `COMMIT${this.#xid(ts)}${time}`);
  }

  message(
    ts: Timestamp,
    offset: number,
    { isTransactional, prefix, content }: LogicalMessage,
  ): void {
    const { out } = this.#host;
    const head = `message: transactional: ${Number(isTransactional)} prefix: ${prefix}`;
    out.writer.utf8(`${head}, sz: ${content.length} content:`);
    out.writer.raw(content);
    out.end(ts, offset);
  }

  truncate(ts: Timestamp, offset: number, relations: readonly Relation[]): void {
    const names = relations.map(({ table }) => fullName(table)).join(', ');
    this.#host.out.text(ts, offset, `table ${names}: TRUNCATE: (no-flags)`);
  }

  change(ts: Timestamp, offset: number, change: RelationChange): void {
    const { kind, relation, row, oldRelation, old } = change;
    let text = `table ${fullName(relation.table)}: ${kind.toUpperCase()}:`;
    if (old !== undefined && row === undefined)
      text += relation.keys.length === 0 ? ' (no-tuple-data)' : this.#tuple(oldRelation, old, true);
    else if (old !== undefined && this.#host.printer.needsOldKey(change))
      text += ` old-key:${this.#tuple(oldRelation, old, true)} new-tuple:`;
    if (row !== undefined) text += this.#tuple(relation, row, false);
    this.#host.out.text(ts, offset, text);
  }

  #xid(ts: Timestamp): string {
    return this.#includesXids ? ` ${xidOf(ts)}` : '';
  }

  #tuple(relation: Relation, row: Row, isOld: boolean): string {
    let text = '';
    for (const { label, print, ordinal, isKey } of this.#columnsOf(relation)) {
      const value = row[ordinal] ?? null;
      if (!isOld || (isKey && value !== null))
        text += label + (value === null ? 'null' : print(value));
    }
    return text;
  }
}

function literalPrinter(type: SqlType, printer: ValuePrinter): Print {
  if (isUnquotedNumber(type)) return printer.of(type);
  const name = type.domain === undefined ? catalogNameOf(type) : undefined;
  if (name === 'bool') return String;
  const print = printer.escaped(type, (piece) => piece.replaceAll("'", "''"));
  const prefix = name === 'bit' || name === 'varbit' ? 'B' : '';
  return (value) => `${prefix}'${print(value)}'`;
}
