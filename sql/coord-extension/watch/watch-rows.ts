/** Converts events to the result rows of `coord.watch`. Values become JSON as with `to_jsonb`. */
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { keyOrdinalsOf, type WatchEvent } from '../../coord/watch/watch-event.ts';
import { toJsonbFor, type ToJsonb } from '../../functions/json/json-encode.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { JsonbWriter, type JsonbEntry } from '../../types/json/jsonb-writer.ts';

export const RESULT_COLUMNS =
  'revision bigint, op text, key jsonb, old jsonb, new jsonb, table_name text';

/** How one call shows the events of one table. */
export interface TableOutput {
  readonly shownName: string;
  /** See `readableColumns`. */
  readonly readable: ReadonlySet<number> | undefined;
  readonly format: FormatContext;
}

interface JsonColumn {
  readonly id: number;
  readonly name: string;
  readonly ordinal: number;
  readonly convert: ToJsonb;
}

interface JsonColumns {
  readonly all: readonly JsonColumn[];
  readonly key: readonly JsonColumn[];
}

const columnsByTable = new WeakMap<TableDescriptor, JsonColumns>();

export function rowOfEvent(event: WatchEvent, output: TableOutput): Datum {
  const { ts, kind, table, row, oldTable, old } = event;
  const { key } = jsonColumnsOf(row === undefined ? oldTable : table);
  return listArray([
    BigInt(ts),
    kind,
    key.length === 0 ? null : jsonOf(key, row ?? old, output),
    jsonOf(jsonColumnsOf(oldTable).all, old, output),
    jsonOf(jsonColumnsOf(table).all, row, output),
    output.shownName,
  ]);
}

export function resolvedRow(ts: Timestamp): Datum {
  return listArray([BigInt(ts), 'resolved', null, null, null, null]);
}

function jsonOf(
  columns: readonly JsonColumn[],
  row: Row | undefined,
  { readable, format }: TableOutput,
): Datum {
  if (row === undefined) return null;
  const entries = columns
    .filter(({ id }) => readable?.has(id) !== false)
    .map(({ name, ordinal, convert }): JsonbEntry => [name, convert(row[ordinal] ?? null, format)]);
  return JsonbWriter.make((out) => out.object(entries));
}

function jsonColumnsOf(table: TableDescriptor): JsonColumns {
  let known = columnsByTable.get(table);
  if (known === undefined) {
    const all = table.columns.flatMap(({ id, name, type, isHidden, isVirtual }, ordinal) =>
      isHidden || isVirtual ? [] : { id, name, ordinal, convert: toJsonbFor(type) },
    );
    const key = all.filter(({ ordinal }) => keyOrdinalsOf(table).includes(ordinal));
    columnsByTable.set(table, (known = { all, key }));
  }
  return known;
}
