/**
 * Keeps the copies of an online schema change equal to what the live rows give at one timestamp, its *position*
 * (SCHEMA-1). It fills them from a snapshot, and then moves the position forward in rounds. The job outlives the runs
 * of its statement (online-change.ts). Each run brings its own plan, whose expressions belong to its transaction.
 */
import { must } from '../../../../base/assert.ts';
import { RECOVERY_KEY, indexPrefix, tableIdOf } from '../../../../base/kv/keyspace.ts';
import type { KvTxn } from '../../../../base/kv/kv-txn.ts';
import { advanceIn } from '../../../../base/kv/protection-rows.ts';
import { isBroken } from '../../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../../base/span.ts';
import { wait, type Steps } from '../../../../base/steps.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { DatabaseKeys } from '../../../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../../../catalog/store/descriptor-codec.ts';
import type { RepeatedIds } from '../../../ddl/repeated-ids.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { ChangedKeys } from '../../../exec/online/changed-keys.ts';
import type {
  Checkpoint,
  Copy,
  CopyPorts,
  CopyProgress,
  RoundPlace,
} from '../../../exec/online/copy-ports.ts';
import { SnapshotReads, published } from '../../../exec/online/snapshot-reads.ts';
import { TableCopy } from '../../../exec/online/table-copy.ts';
import { verifyForeignKey, verifyIndex } from '../../../exec/tables/table-checks.ts';
import { layoutOf, type CopyPlan, type FirstIds } from './copy-plan.ts';
import { CopyOutdated, type CopySteps } from './copy-steps.ts';
import { FirstPass } from './first-pass.ts';
import { threshold } from '../../../../base/thresholds.ts';

/** Writers are blocked for the last round once a round has had at most this many changes. */
const FEW_CHANGES = threshold('copy-job.FEW_CHANGES', 100, 0);
/** Writers are also blocked once the rounds stop shrinking, or after this many. */
const ROUNDS_MAX = threshold('copy-job.ROUNDS_MAX', 20, 1);

/** One run of the statement. */
export interface CopyRun {
  readonly editor: SchemaEditor;
  readonly plan: CopyPlan;
  readonly ports: CopyPorts;
}

type Copies = ReadonlyMap<number, Copy>;

export class CopyJob {
  readonly steps: CopySteps;
  readonly signature: string;
  firstIds: FirstIds = new Map();
  readonly #onProgress: (progress: CopyProgress) => void;
  #progress: CopyProgress;
  /** The prefixes of the indexes that this job writes. */
  #targets: ReadonlySet<Key | undefined> = new Set();
  /** The layouts of the decoded tables, as the first run has seen them. */
  #layouts = '';
  #position: Timestamp | undefined;
  /** Whether any row has changed since the first pass. */
  #hasChanges = false;

  constructor(steps: CopySteps, plan: CopyPlan, onProgress: (progress: CopyProgress) => void) {
    this.steps = steps;
    this.signature = plan.signature;
    this.#onProgress = onProgress;
    this.#progress = {
      ...startOf(0),
      writesRows: plan.writesRows,
      tableCount: 0,
      finishedTableCount: 0,
    };
  }

  /** False before the first pass has ended, and after a round has failed midway. */
  get isConsistent(): boolean {
    return this.#position !== undefined;
  }

  /** Records the job durably. The run should still hold its locks, so that no other schema change loses its reads. */
  *begin(run: CopyRun, ids: RepeatedIds): Steps<void> {
    const { catalog, txn } = run.editor.ports;
    // A checkpoint is void after any schema change, which may replace a function, and after a recovery.
    const reads = new SnapshotReads(run.ports, () => must(txn.snapshotTs));
    const versions = yield* wait(reads.getMany([catalog.keys.key('version'), RECOVERY_KEY]));
    const schema = [this.signature, ids.stateIds.length, versions.map((each) => each?.join())];
    const indexes = yield* this.steps.begin(run.plan, catalog.keys, ids, schema);
    this.firstIds = new Map(indexes.toReversed().map(({ tableId, indexId }) => [tableId, indexId]));
    this.#targets = new Set(indexes.map(({ tableId, indexId }) => indexPrefix(tableId, indexId)));
    this.#layouts = yield* layoutsAt(run, catalog.keys, must(txn.snapshotTs));
  }

  /** Makes the first pass, and then rounds until few changes are left. The run must hold no locks. */
  *copy(run: CopyRun): Steps<void> {
    const { ports, plan } = run;
    const copies = plan.copies(ports, this.firstIds);
    const from = this.steps.checkpoint;
    if (from === undefined || from.fill !== undefined)
      yield* this.#fill(run, copies, from?.position ?? (yield* this.#nextSnapshot(run)));
    else [this.#position, this.#hasChanges] = [from.position, true];
    this.report({ phase: 'catching up', tableCount: copies.size, finishedTableCount: copies.size });
    if (from?.round !== undefined) yield* this.#catchUp(ports, copies, from.round.to, from.round);
    for (let round = 1, previous = Infinity; ; round++) {
      const ts = yield* this.#nextSnapshot(run);
      const count = yield* this.#catchUp(ports, copies, ts);
      if (count <= FEW_CHANGES.value || count >= previous || round >= ROUNDS_MAX.value) return;
      previous = count;
      const owner = this.steps.protectionOwner;
      yield* this.steps.step({ position: ts }, (txn) => wait(advanceIn(txn, owner, ts)));
    }
  }

  /** Makes the last round, and prepares the run's transaction to publish the copies with its commit. */
  *finish({ editor, plan, ports }: CopyRun): Steps<void> {
    const { txn } = editor.ports;
    const copies = plan.copies(ports, this.firstIds);
    yield* plan.publish(this.firstIds);
    // SCHEMA-1: the locks may be lost, so the commit validates that no source has changed since the snapshot.
    for (const span of sourcesOf(copies)) txn.dependOn(span);
    const ts = yield* published(ports, must(txn.snapshotTs));
    if (!isBroken('SCHEMA-1')) yield* this.#catchUp(ports, copies, ts);
    // From here on, the transaction sees the copies, and commits after them.
    const conflict = yield* wait(txn.tryAdvance());
    if (conflict !== undefined) throw conflict;
    // This fails after a takeover, whose writes the checks below must not see.
    yield* this.steps.publishIn(txn);
    for (const copy of this.#hasChanges ? copies.values() : []) {
      for (const index of copy instanceof TableCopy ? copy.indexes : [])
        yield* verifyIndex(ports, txn, index);
    }
    for (const check of yield* plan.foreignKeys(this.firstIds))
      if (check.isImplied !== true) yield* verifyForeignKey(ports, txn, check);
  }

  report(changes: Partial<CopyProgress>): void {
    this.#progress = { ...this.#progress, ...changes };
    this.#onProgress(this.#progress);
  }

  /** Rows are decoded with the run's descriptors, so an error would mean nothing if those were outdated. */
  *#nextSnapshot(run: CopyRun): Steps<Timestamp> {
    const ts = yield* published(run.ports);
    if ((yield* layoutsAt(run, run.editor.catalog.keys, ts)) !== this.#layouts)
      throw new CopyOutdated();
    return ts;
  }

  *#fill({ ports, plan }: CopyRun, copies: Copies, ts: Timestamp): Steps<void> {
    const pass = new FirstPass(ports, this.steps, {
      ts,
      targets: this.#targets,
      report: (changes) => this.report(changes),
    });
    try {
      for (const [i, copy] of [...copies.values()].entries()) {
        this.report({ ...startOf(copy.oid), tableCount: copies.size, finishedTableCount: i });
        yield* pass.fill(i, copy);
      }
      const reads = yield* pass.written();
      for (const check of yield* plan.foreignKeys(this.firstIds))
        if (check.isImplied === true) yield* verifyForeignKey(ports, reads, check);
    } finally {
      yield* pass.close();
    }
    yield* this.steps.step({ position: ts });
    this.#position = ts;
  }

  /** Moves the position to `ts`, and returns the number of changes on the way. `done` continues a round. */
  *#catchUp(ports: CopyPorts, copies: Copies, ts: Timestamp, done?: RoundPlace): Steps<number> {
    const from = must(this.#position);
    if (ts <= from) return 0;
    const reads = {
      before: new SnapshotReads(ports, () => from),
      after: new SnapshotReads(ports, () => ts),
    };
    const remove = (txn: KvTxn, keys: readonly Key[]): Steps<void> =>
      eachCopy(copies, keys, (copy, own) => copy.remove(txn, own, reads));
    const add = (txn: KvTxn, keys: readonly Key[]): Steps<void> =>
      eachCopy(copies, keys, (copy, own) => copy.add(txn, own, reads));
    const changed = new ChangedKeys(ports);
    try {
      yield* changed.collect(sourcesOf(copies), from, ts);
      this.#position = undefined;
      const isSmall = changed.isSmall && done === undefined;
      const at = (pass: RoundPlace['pass'], keys: readonly Key[]): Checkpoint => ({
        position: from,
        round: { to: ts, pass, last: must(keys.at(-1)) },
      });
      if (!isSmall && done?.pass !== 'add')
        yield* changed.eachBatch('remove', done?.last, (keys) =>
          this.#step(at('remove', keys), (txn) => remove(txn, keys)),
        );
      yield* changed.eachBatch('add', done?.pass === 'add' ? done.last : undefined, (keys) =>
        this.#step(at('add', keys), function* (txn): Steps<void> {
          if (isSmall) yield* remove(txn, keys);
          yield* add(txn, keys);
        }),
      );
      this.#position = ts;
      return changed.count;
    } finally {
      changed.close();
    }
  }

  *#step(checkpoint: Checkpoint, work: (txn: KvTxn) => Steps<void>): Steps<void> {
    reached('online: changed rows were copied again');
    this.#hasChanges = true;
    yield* this.steps.step(checkpoint, work);
  }
}

function startOf(
  tableId: number,
): Omit<CopyProgress, 'writesRows' | 'tableCount' | 'finishedTableCount'> {
  return { tableId, indexOid: 0, phase: 'scanning', rowCount: 0, writtenCount: 0, indexCount: 0 };
}

function* layoutsAt({ plan, ports }: CopyRun, catalog: DatabaseKeys, ts: Timestamp): Steps<string> {
  const keys = plan.decodedTableIds.map((id) => catalog.descriptor(id));
  const values = yield* wait(new SnapshotReads(ports, () => ts).getMany(keys));
  return values.map((value) => layoutOf(value && decodeDescriptor(value))).join();
}

function sourcesOf(copies: Copies): Span[] {
  return [...copies].sort(([a], [b]) => a - b).flatMap(([, { sources }]) => sources);
}

/** Calls `visit` for each table's share of the keys, which are in order. */
function* eachCopy(
  copies: Copies,
  keys: readonly Key[],
  visit: (copy: Copy, own: readonly Key[]) => Steps<void>,
): Steps<void> {
  for (let start = 0, end = 0; start < keys.length; start = end) {
    const tableId = must(tableIdOf(must(keys[start])));
    while (end < keys.length && tableIdOf(must(keys[end])) === tableId) end++;
    yield* visit(must(copies.get(tableId)), keys.slice(start, end));
  }
}
