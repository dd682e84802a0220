/**
 * The feed of events for a set of watched tables. It reads a row feed over the tables and their descendants, and opens
 * another one after each commit that changes which descendants there are.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { ChangeBatch, ChangeSource } from '../../../base/kv/shared-feed/change-source.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { NodeMemory } from '../../exec/node-memory.ts';
import type { RowChange } from '../../feed/row-change.ts';
import { RowFeed, type RowBatch } from '../../feed/row-feed.ts';
import { rewrittenRows } from './rewritten-rows.ts';
import { schemaEventsOf, type SchemaEvents } from './schema-events.ts';
import { tableDropped } from './watch-errors.ts';
import { bytesOfEvents, keyOfRow, rowEvent, type WatchEvent } from './watch-event.ts';
import { WatchMemory } from './watch-memory.ts';
import { memberIdsOf, readTrees, type PastReads, type WatchedTrees } from './watched-trees.ts';

export interface WatchPorts {
  readonly kv: Pick<KvClient, 'begin' | 'feed' | 'now'>;
  readonly scratch: ScratchFiles | undefined;
  readonly memory: NodeMemory;
  /** Reports a version of a watched table, or its end, which the node's catalog cache may not have yet. */
  readonly onSchemaChange: (tableId: number, table: TableDescriptor | undefined) => void;
}

export interface SourceOptions {
  readonly database: number;
  readonly tableIds: readonly number[];
  readonly after: Timestamp;
  readonly signal: AbortSignal;
  /** The most bytes of earlier batches that the consumer keeps. They are charged to this source. */
  readonly keptBytesMax: number;
  /** Returns the highest timestamp that `resolveSoon` has been called with, on any source of these tables. */
  readonly wantedTs: () => Timestamp;
  readonly onClose: (source: WatchSource) => void;
}

type Batches<Result> = AsyncGenerator<ChangeBatch<WatchEvent>, Result>;

const SOURCE_OVERHEAD_BYTES = 32 << 10;

export class WatchSource implements ChangeSource<WatchEvent> {
  readonly #ports: WatchPorts;
  readonly #options: SourceOptions;
  readonly #past: PastReads;
  readonly #memory: WatchMemory;
  readonly #batches: Batches<never>;
  #feed: RowFeed | undefined;
  #keptBytes = 0;

  constructor(ports: WatchPorts, options: SourceOptions) {
    this.#ports = ports;
    this.#options = options;
    this.#past = { kv: ports.kv, database: options.database, signal: options.signal };
    this.#memory = new WatchMemory(ports.memory);
    this.#batches = this.#run();
  }

  async next(): Promise<ChangeBatch<WatchEvent>> {
    const { value: batch } = await this.#batches.next();
    const bytes = bytesOfEvents(batch.changes);
    // A full batch means that there is a backlog, which the key-value feed sorts in memory.
    const backlogBytes =
      bytes >= bulkSizes.feedBatchBytes.value ? bulkSizes.feedSpoolBytes.value : 0;
    this.#memory.resize(SOURCE_OVERHEAD_BYTES + this.#keptBytes + bytes + backlogBytes);
    this.#keptBytes = Math.min(this.#keptBytes + bytes, this.#options.keptBytesMax);
    return batch;
  }

  resolveSoon(ts: Timestamp): void {
    this.#feed?.resolveSoon(ts);
  }

  close(): void {
    this.#feed?.close();
    this.#memory.resize(0);
    this.#options.onClose(this);
  }

  async *#run(): Batches<never> {
    const { kv, scratch, onSchemaChange } = this.#ports;
    const { database, tableIds: rootIds, signal, wantedTs } = this.#options;
    let { after } = this.#options;
    let trees = await readTrees(this.#past, rootIds, after);
    for (const id of rootIds) onSchemaChange(id, trees.get(id)?.root);
    if (trees.size < rootIds.length) throw tableDropped();
    for (;;) {
      const tableIds = memberIdsOf(trees);
      const options = { database, tableIds, after, signal, scratch, purpose: 'coord.watch' };
      const feed = await RowFeed.open(kv, { ...options, isPrompt: true, followsFences: true });
      this.#feed = feed;
      feed.resolveSoon(wantedTs());
      for (let isSameTables = true; isSameTables;) {
        const batch = await feed.next();
        if (batch.schemaChangeTs === undefined) {
          yield { changes: eventsOf(batch.changes, trees, trees), resolved: batch.resolved };
          continue;
        }
        after = batch.schemaChangeTs;
        trees = yield* this.#schemaChange(feed, batch, after, trees);
        isSameTables = memberIdsOf(trees).join() === tableIds.join();
      }
      feed.close();
    }
  }

  /** Delivers the transaction at `ts`, which has changed the schema, and returns the trees after it. */
  async *#schemaChange(
    feed: RowFeed,
    first: RowBatch,
    ts: Timestamp,
    before: WatchedTrees,
  ): Batches<WatchedTrees> {
    const after = await readTrees(this.#past, [...before.keys()], ts);
    const unfinished = (ts - 1) as Timestamp;
    const trailing: SchemaEvents['trailing'][] = [];
    for (const [id, tree] of before) {
      this.#ports.onSchemaChange(id, after.get(id)?.root);
      const events = await schemaEventsOf(this.#past, ts, tree, after.get(id));
      trailing.push(events.trailing);
      yield { changes: events.leading, resolved: unfinished };
    }
    for (let batch = first; ; batch = await feed.next()) {
      yield { changes: eventsOf(batch.changes, before, after), resolved: unfinished };
      if (batch.resolved >= ts) break;
    }
    for await (const changes of rewrittenRows(this.#past, ts, before, after))
      yield { changes: eventsOf(changes, before, after), resolved: unfinished };
    yield { changes: trailing.flat(), resolved: ts };
    return after;
  }
}

/** Converts the changes of tables that belong to a watched table both before and after their commit. */
function eventsOf(
  changes: readonly RowChange[],
  before: WatchedTrees,
  after: WatchedTrees,
): WatchEvent[] {
  const events: WatchEvent[] = [];
  for (const change of changes) {
    if (change.kind === 'truncate') continue;
    for (const { root: table, members } of after.values()) {
      const earlier = before.get(table.id);
      const was = earlier?.members.get(change.table.id);
      const is = members.get(change.table.id);
      if (earlier === undefined || was === undefined || is === undefined) continue;
      const versions = { ts: change.ts, table, oldTable: earlier.root };
      const old = change.old && was.toRoot(change.old);
      const row = change.row && is.toRoot(change.row);
      // An inheritance child need not have its parent's primary key, so an update can change those columns.
      const isMoved =
        is.table !== table && old && row && keyOfRow(earlier.root, old) !== keyOfRow(table, row);
      if (isMoved === true) events.push(rowEvent(versions, old, undefined));
      events.push(rowEvent(versions, isMoved === true ? undefined : old, row));
    }
  }
  return events;
}
