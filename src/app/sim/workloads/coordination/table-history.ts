/** The committed history of one small table, decoded from the simulator's record of applied writes. */
import { FIRST_KEYS } from '../../../../../sql/catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../../../../../sql/catalog/store/descriptor-codec.ts';
import { codecOf, type TableCodec } from '../../../../../sql/exec/tables/table-codec.ts';
import { must } from '../../../../../base/assert.ts';
import { spanContains, type Key } from '../../../../../base/span.ts';
import { TS_MAX, TS_ZERO } from '../../../../../base/timestamp.ts';
import type { CommitLog } from '../../feeds/commit-log.ts';
import type { WorkloadContext } from '../../workload.ts';

/** A row is an object with the names of the table's columns. */
export interface TableChange<Row> {
  readonly ts: number;
  readonly row: Row | undefined;
  readonly old: Row | undefined;
  /** The virtual time at which the first replica applied the change. */
  readonly appliedMs: number;
}

export class TableHistory<Row> {
  readonly name: string;
  /** In commit order. It is empty until `load` has been called. */
  changes: readonly TableChange<Row>[] = [];
  readonly #commits: CommitLog;
  readonly #codec: TableCodec;
  readonly #appliedMs = new Map<number, number>();
  #states: { readonly ts: number; readonly rows: readonly Row[] }[] = [];

  /** `name` has the prefix `coord.` for a table of the extension. */
  constructor({ commits, cluster }: WorkloadContext, name: string) {
    const table = commits
      .rowsAt(FIRST_KEYS.span('descriptors'), TS_MAX)
      .map(({ value }) => decodeDescriptor(value))
      .filter((each) => each.kind === 'table')
      .find((each) => (each.extensionOid === undefined ? '' : 'coord.') + each.name === name);
    this.name = name;
    this.#commits = commits;
    this.#codec = codecOf(must(table, `table ${name} does not exist`));
    commits.listeners.push((key, ts) => {
      if (spanContains(this.#codec.span, key) && !this.#appliedMs.has(ts))
        this.#appliedMs.set(ts, cluster.world.nowMs);
    });
  }

  load(): void {
    const rows = new Map<Key, Row>();
    const changes: TableChange<Row>[] = [];
    this.#states = [];
    for (const { key, ts, value } of this.#commits.changesIn([this.#codec.span], TS_ZERO, TS_MAX)) {
      const [old, row] = [rows.get(key), value && this.#decode(key, value)];
      if (row !== undefined) rows.set(key, row);
      else if (!rows.delete(key)) continue;
      changes.push({ ts, row, old, appliedMs: this.#appliedMs.get(ts) ?? 0 });
      this.#states.push({ ts, rows: [...rows.values()] });
    }
    this.changes = changes;
  }

  rowsAt(ts: number): readonly Row[] {
    return this.#states.findLast((state) => state.ts <= ts)?.rows ?? [];
  }

  #decode(key: Key, value: Uint8Array): Row {
    const row = this.#codec.readRow({ key, value });
    return Object.fromEntries(
      this.#codec.table.columns.map(({ name }, i) => [name, row[i]]),
    ) as Row;
  }
}
