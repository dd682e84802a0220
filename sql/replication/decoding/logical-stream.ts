/**
 * The decoder of a replication slot: it turns the commits of a database into the messages of an output plugin.
 *
 * The messages of a transaction depend only on its commit, the catalog as of that commit, and the consumer's options.
 * A stream that resumes at any node therefore repeats the same bytes (SLOT-1), except that each stream describes a
 * table before its first change, and avoids the shared LSN at which it resumes. Transactions without a change to send
 * are left out.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { lazy } from '../../../base/lazy.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { keyAfter } from '../../../base/span.ts';
import { justBefore, TS_MAX, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type { Publishing } from '../../catalog/publications.ts';
import { decodeDescriptor } from '../../catalog/store/descriptor-codec.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import {
  DatabaseFeed,
  readDescriptors,
  type DatabaseBatch,
  type FeedMessage,
} from '../../feed/database-feed.ts';
import type { TableSelector } from '../../feed/followed-tables.ts';
import type { RowChange } from '../../feed/row-change.ts';
import {
  type ChangeKind,
  formatLsn,
  LSN_OFFSET,
  lsnOf,
  nextOffset,
  offsetWithin,
} from '../../catalog/replication/lsn.ts';
import { Pgoutput } from './pgoutput.ts';
import { Output, type Plugin, type PluginHost } from './plugin.ts';
import { withFullIdentity, type RelationChange } from './relation.ts';
import type { LogicalStreamOptions, LogicalStreamPorts, OutputBatch } from './stream-api.ts';
import { StreamNames } from './stream-names.ts';
import { canSplitUpdates, isKeyChange, TableRoute } from './table-route.ts';
import { TestDecoding } from './test-decoding.ts';
import { ValuePrinter } from './value-printer.ts';
import { wal2json } from './wal2json/plugin.ts';
import type { PluginName } from '../../catalog/replication/slot-rows.ts';

interface LazyRoute {
  /** A route is compiled at its table's first change. A conflict between publications is also reported only then. */
  readonly get: () => TableRoute;
  readonly maySplitUpdates: boolean;
}

const PLUGINS: Readonly<Record<PluginName, (host: PluginHost) => Plugin>> = {
  pgoutput: (host) => new Pgoutput(host),
  test_decoding: (host) => new TestDecoding(host),
  wal2json,
};

/** A busy stream pulls from each node at this interval. It trades lag for the cost of messages and heartbeats. */
const PACE_MS = 20;

export class LogicalStream {
  readonly isBinary: boolean;
  readonly #ports: LogicalStreamPorts;
  readonly #options: LogicalStreamOptions;
  readonly #out = new Output();
  readonly #names: StreamNames;
  readonly #plugin: Plugin;
  readonly #batches = this.#run();
  #feed: DatabaseFeed<LazyRoute> | undefined;
  /** The transaction that the plugin has begun, and the LSN offset of its last message. */
  #openTs: Timestamp | undefined;
  #offset: number = LSN_OFFSET.begin;
  /** The offset of the consumer's starting position, if that lies within the open transaction. */
  #resumedAt: number | undefined;
  /** Whether the open transaction has sent the insert of a transient row. */
  #hasTransient = false;
  /** The transaction that is being decoded. All earlier ones are complete in the output. */
  #currentTs = TS_ZERO;
  /** The truncates of the current transaction. Foreign keys require them to be sent in one message. */
  #truncates: RowChange[] = [];
  /** A non-transactional message, held back until it is known whether more follows at its timestamp. */
  #standalone: FeedMessage | undefined;

  /** Throws a `SqlError` for bad options or a missing publication. This call and `next` can also throw `KvError`. */
  static async open(
    ports: LogicalStreamPorts,
    options: LogicalStreamOptions,
  ): Promise<LogicalStream> {
    const stream = new LogicalStream(ports, options);
    await stream.#start();
    return stream;
  }

  private constructor(ports: LogicalStreamPorts, options: LogicalStreamOptions) {
    this.isBinary = options.plugin === 'pgoutput';
    this.#ports = ports;
    this.#options = options;
    this.#names = new StreamNames(ports.kv, options, () => must(this.#feed));
    this.#plugin = PLUGINS[options.plugin]({
      out: this.#out,
      printer: new ValuePrinter(options, this.#names, this.#out.longValues),
      options: options.options,
      warn: (message) => options.onWarning?.(message),
    });
  }

  /** Waits for messages or a higher resolved timestamp, which comes about once a second. Calls must not overlap. */
  async next(): Promise<OutputBatch> {
    return must((await this.#batches.next()).value);
  }

  /** Reaches a published timestamp within a few round trips. */
  resolveSoon(ts: Timestamp): void {
    this.#feed?.resolveSoon(ts);
  }

  /** Frees the stream's memory and scratch files. It must also be called after an error or a cancellation. */
  close(): void {
    this.#feed?.close();
  }

  async #start(): Promise<void> {
    const { kv, env, scratch } = this.#ports;
    const { database, after, purpose, signal } = this.#options;
    const selector: TableSelector<LazyRoute> = (descriptors) => {
      const select = this.#plugin.select(descriptors);
      return (table) => routeOf(table, select);
    };
    const maySplitUpdates = (route: LazyRoute): boolean => route.maySplitUpdates;
    const options = {
      database,
      after,
      selector,
      wantsMessages: this.#plugin.acceptsMessage !== undefined,
      maySplitUpdates,
      paceMs: PACE_MS,
      purpose,
      signal,
    };
    this.#feed = await DatabaseFeed.open({ kv, scheduler: env.scheduler, scratch }, options);
    // A publication that is created after the stream's start counts from its own commit.
    if (this.#missingPublications(this.#feed.descriptors.values()).length === 0) return;
    const { rows } = await readDescriptors(kv, options, TS_MAX);
    const current = rows.map(({ value }) => decodeDescriptor(value));
    const [missing] = this.#missingPublications([...current, ...this.#feed.descriptors.values()]);
    if (missing === undefined) return;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `publication "${missing}" does not exist`, {
      hint: "Create it with CREATE PUBLICATION, in the slot's database.",
    });
  }

  #missingPublications(descriptors: Iterable<Descriptor>): string[] {
    const missing = new Set(this.#plugin.publicationNames);
    for (const each of descriptors) if (each.kind === 'publication') missing.delete(each.name);
    return [...missing];
  }

  async *#run(): AsyncGenerator<OutputBatch, never> {
    const feed = must(this.#feed);
    let known = feed.catalogTs;
    let missing = this.#missingPublications(feed.descriptors.values());
    for (;;) {
      const batch = await feed.next();
      if (feed.catalogTs !== known) [known, missing] = [feed.catalogTs, this.#warnOfDrops(missing)];
      try {
        yield* this.#decode(batch);
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        // The error will recur at this commit, so the consumer must get the earlier ones first.
        const ts = this.#currentTs;
        const earlier = this.#out.take(justBefore(ts));
        yield { ...earlier, messages: earlier.messages.filter((each) => each.ts < ts) };
        throw withCommitPosition(error, ts);
      }
    }
  }

  async *#decode({ changes, resolved }: DatabaseBatch): AsyncGenerator<OutputBatch, void> {
    const feed = must(this.#feed);
    for (const change of changes) {
      const { kind, ts } = change;
      const precedesRows = kind === 'truncate' || kind === 'message';
      const truncatesTs = this.#truncates[0]?.ts;
      if (truncatesTs !== undefined && (!precedesRows || ts !== truncatesTs))
        yield* this.#sendTruncates();
      if (this.#openTs !== ts) this.#commit();
      if (this.#standalone?.ts !== ts) this.#sendStandalone(LSN_OFFSET.end);
      this.#currentTs = ts;
      if (kind !== 'message' && this.#names.mustLoad(change)) await this.#names.load(ts);
      if (kind === 'truncate') this.#truncates.push(change);
      else if (kind === 'message') this.#sendMessage(change);
      else {
        const place = change.isTransient === true ? 'transient' : kind;
        this.#send(ts, place, feed.routeOf(change.table.id).get().changeOf(kind, change));
      }
      if (this.#isFull()) yield this.#out.take(justBefore(ts));
    }
    if ((this.#truncates[0]?.ts ?? TS_MAX) <= resolved) yield* this.#sendTruncates();
    if ((this.#openTs ?? TS_MAX) <= resolved) this.#commit();
    else if (isBroken('SLOT-1')) this.#offset = LSN_OFFSET.begin;
    if ((this.#standalone?.ts ?? TS_MAX) <= resolved) this.#sendStandalone(LSN_OFFSET.end);
    yield this.#out.take(resolved);
  }

  /** Warns about the publications that have disappeared, and returns all that are missing now. */
  #warnOfDrops(wereMissing: readonly string[]): string[] {
    const missing = this.#missingPublications(must(this.#feed).descriptors.values());
    for (const name of missing.filter((each) => !wereMissing.includes(each)))
      this.#options.onWarning?.(`publication "${name}" was dropped or renamed, and is skipped`);
    return missing;
  }

  #isFull(): boolean {
    return this.#out.writer.length >= bulkSizes.feedBatchBytes.value;
  }

  /** `kind` determines the change's place in the transaction. A row filter may have given `change` another kind. */
  #send(ts: Timestamp, kind: ChangeKind, change: RelationChange | undefined): void {
    if (change !== undefined) this.#plugin.change(ts, this.#nextOffset(ts, kind), change);
  }

  #sendMessage(message: FeedMessage): void {
    const { ts, prefix, isTransactional } = message;
    if (this.#plugin.acceptsMessage?.(prefix) !== true) return;
    this.#sendStandalone(LSN_OFFSET.beforeBegin);
    if (isTransactional) this.#plugin.message(ts, this.#nextOffset(ts, 'message'), message);
    else this.#standalone = message;
  }

  /** Acknowledging `LSN_OFFSET.end` confirms the whole timestamp, so only its last message may have that offset. */
  #sendStandalone(offset: number): void {
    if (this.#standalone === undefined) return;
    this.#plugin.message(this.#standalone.ts, offset, this.#standalone);
    this.#out.markStandalone();
    this.#standalone = undefined;
  }

  /** Begins the transaction if this is its first change. */
  #nextOffset(ts: Timestamp, kind: ChangeKind): number {
    if (this.#openTs === undefined) {
      this.#sendStandalone(LSN_OFFSET.beforeBegin);
      this.#plugin.begin(ts);
      this.#openTs = ts;
      this.#offset = LSN_OFFSET.begin;
      this.#hasTransient = false;
      const { requested } = this.#options;
      this.#resumedAt = requested === undefined ? undefined : offsetWithin(ts, requested);
    }
    this.#hasTransient ||= kind === 'transient';
    return (this.#offset = nextOffset(this.#offset, kind, this.#resumedAt, this.#hasTransient));
  }

  #commit(): void {
    if (this.#openTs !== undefined) this.#plugin.commit(this.#openTs);
    this.#openTs = undefined;
  }

  /**
   * A change of the primary key appears as a truncate and an insert for each row. Where that truncate is not safe,
   * the old rows are deleted one by one instead. They are left alone unless both deletes and inserts are published.
   */
  async *#sendTruncates(): AsyncGenerator<OutputBatch, void> {
    const all = this.#truncates.splice(0).map((change) => {
      const route = must(this.#feed).routeOf(change.table.id).get();
      return { change, route, as: route.publishing.as };
    });
    const rekeyed = new Set(all.flatMap(({ change }) => (isKeyChange(change) ? change.table : [])));
    const sent = all.filter(
      ({ change, route, as }) =>
        as === change.table &&
        route.publishing.operations.has('truncate') &&
        (!rekeyed.has(as) || canReloadByTruncate(route.publishing)),
    );
    const { ts } = must(all[0]).change;
    const relations = sent.map(({ route }) => route.relation);
    if (relations.length > 0)
      this.#plugin.truncate(ts, this.#nextOffset(ts, 'truncate'), relations);
    const truncated = new Set(sent.map(({ as }) => as));
    for (const { change, route, as } of all) {
      if (truncated.has(as) || isPartitioned(change.table) || !canReload(route.publishing))
        continue;
      if (rekeyed.has(change.table) || rekeyed.has(as)) yield* this.#deleteOldRows(change, route);
    }
  }

  /** The old key may not be the subscriber's key any more, so the deletes carry whole rows. */
  async *#deleteOldRows(truncate: RowChange, route: TableRoute): AsyncGenerator<OutputBatch, void> {
    const { ts, oldTable } = truncate;
    const { span, readRow, fence } = codecOf(oldTable);
    const { signal } = this.#options;
    for (let { start } = span; ;) {
      // No transaction stays open while the consumer is stalled.
      const txn = this.#ports.kv.begin({ txnMaxBytes: 1, signal, asOf: justBefore(ts) });
      const cursor = txn.scan({ start, end: span.end }, fence);
      const rows = await Promise.resolve(cursor.next()).finally(() => {
        cursor.close();
        txn.rollback();
      });
      if (rows === undefined) return;
      for (const row of rows) {
        const change = route.changeOf('delete', { ...truncate, old: readRow(row) });
        if (change === undefined) continue;
        const [relation, oldRelation] = [change.relation, change.oldRelation];
        this.#send(ts, 'delete', {
          ...change,
          relation: withFullIdentity(relation),
          oldRelation: withFullIdentity(oldRelation),
        });
        if (this.#isFull()) yield this.#out.take(justBefore(ts));
      }
      start = keyAfter(must(rows.at(-1)).key);
    }
  }
}

function routeOf(
  table: TableDescriptor,
  select: ReturnType<Plugin['select']>,
): LazyRoute | undefined {
  try {
    const publishing = select(table);
    if (publishing === undefined) return undefined;
    const get = lazy(() => new TableRoute(table, publishing));
    return { get, maySplitUpdates: canSplitUpdates(table, publishing) };
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const get = (): never => {
      throw error;
    };
    return { get, maySplitUpdates: false };
  }
}

function withCommitPosition(error: SqlError, ts: Timestamp): SqlError {
  const [commit, end] = [lsnOf(ts, LSN_OFFSET.commit), lsnOf(ts)].map(formatLsn);
  const skip = `To skip the transaction, consume the changes up to ${commit}, and then call pg_replication_slot_advance() with ${end}.`;
  return error.with({
    context: `decoding the transaction that committed at ${commit}`,
    hint: error.hint === undefined ? skip : `${error.hint} ${skip}`,
  });
}

function canReload({ operations }: Publishing): boolean {
  return operations.has('delete') && operations.has('insert');
}

/**
 * Whether a truncate removes only the rows that a change of the key inserts again. A partition may already have had the
 * new key of its parent. The subscriber of a row filter may have rows from other sources.
 */
function canReloadByTruncate(publishing: Publishing): boolean {
  const { as, filters } = publishing;
  const isFiltered = filters.insert.length > 0 || filters.delete.length > 0;
  return canReload(publishing) && !isFiltered && !isPartitioned(as) && !isReferenced(as);
}

/** Whether another table has a foreign key to this one, or to a partitioned table above it. */
function isReferenced({ id, referencedBy = [], family }: TableDescriptor): boolean {
  const inherited = family?.places?.flatMap(({ referrers = [] }) => referrers) ?? [];
  return [...referencedBy, ...inherited].some(({ tableId }) => tableId !== id);
}
