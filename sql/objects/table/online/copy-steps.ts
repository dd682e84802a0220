/**
 * The transactions of an online schema change, apart from the one that publishes it. SCHEMA-1: each of them reads the
 * step record (load-records.ts), and each step changes it. So a step commits at most once, and a commit whose outcome
 * was unknown cannot take effect after a later step, or after the load has been discarded.
 */
import { must } from '../../../../base/assert.ts';
import type { SessionTxn } from '../../../../base/kv/kv-client.ts';
import { ignoreKvError } from '../../../../base/kv/kv-errors.ts';
import { protectIn } from '../../../../base/kv/protection-rows.ts';
import type { Key } from '../../../../base/span.ts';
import { run, wait, type Steps } from '../../../../base/steps.ts';
import type { DatabaseKeys } from '../../../catalog/store/catalog-keys.ts';
import { decodeDescriptor, encodeDescriptor } from '../../../catalog/store/descriptor-codec.ts';
import type { CopyPorts } from '../../../exec/online/copy-ports.ts';
import { retrying } from '../../../exec/online/retrying.ts';
import type { LoadBatch } from '../../../exec/tables/load-batches.ts';
import {
  discardLoad,
  keepLoadLocked,
  protectionOwnerOfLoad,
  readLoad,
  readSteps,
  writeLoad,
  writeSteps,
  type LoadedIndex,
  type StepRecord,
} from '../indexes/load-records.ts';
import type { CopyPlan } from './copy-plan.ts';

/** Thrown if the copies cannot be used any more, for example after another schema change. */
export class CopyOutdated extends Error {
  override readonly name = 'CopyOutdated';
}

type StepPorts = Pick<CopyPorts, 'kv' | 'scheduler' | 'signal'>;

export class CopySteps {
  readonly #ports: StepPorts;
  readonly #key: Key;
  readonly #unlock: () => void;
  #count = 0;

  /** `key` is that of the load record. The caller must call `end`. */
  constructor(ports: StepPorts, key: Key) {
    this.#ports = ports;
    this.#key = key;
    this.#unlock = keepLoadLocked(ports.kv, ports.scheduler, key);
  }

  get protectionOwner(): string {
    return protectionOwnerOfLoad(this.#key);
  }

  /** Reserves the index ids, records the load, and protects the history from now on. Returns the load's indexes. */
  begin(
    plan: CopyPlan,
    catalog: DatabaseKeys,
    sequenceKeys: readonly Key[],
  ): Steps<readonly LoadedIndex[]> {
    const key = this.#key;
    const owner = this.protectionOwner;
    return this.inTransaction(function* (txn): Steps<readonly LoadedIndex[]> {
      const recorded = yield* wait(readLoad(txn, key));
      if (recorded !== undefined) return recorded;
      const indexes = [...(yield* reserveIds(txn, plan, catalog)), ...plan.clonedIndexes];
      yield* wait(writeLoad(txn, key, indexes));
      yield* wait(writeSteps(txn, key, { count: 0, isPublished: false, sequenceKeys }));
      yield* wait(protectIn(txn, owner));
      return indexes;
    });
  }

  /** Commits a batch of the first pass. Such batches may overlap and repeat, so a step must follow the last one. */
  async load(batch: LoadBatch): Promise<void> {
    await run(this.inTransaction((txn) => this.#writeBatch(txn, batch)));
  }

  *#writeBatch(txn: SessionTxn, batch: LoadBatch): Steps<void> {
    if (batch.isAbandoned) return;
    yield* this.#read(txn);
    yield* wait(batch.writeTo(txn));
  }

  /** Commits `work` exactly once. Returns the record that this step has written. */
  *step(work?: (txn: SessionTxn) => Steps<void>): Steps<StepRecord> {
    const record = yield* this.inTransaction((txn) => this.#tryStep(txn, work));
    this.#count = record.count;
    return record;
  }

  *#tryStep(
    txn: SessionTxn,
    work: ((txn: SessionTxn) => Steps<void>) | undefined,
  ): Steps<StepRecord> {
    const record = yield* this.#read(txn);
    // An earlier try has committed.
    if (record.count > this.#count) return record;
    if (work !== undefined) yield* work(txn);
    const next = { ...record, count: record.count + 1 };
    yield* wait(writeSteps(txn, this.#key, next));
    return next;
  }

  /** Makes the statement's own transaction the next step. If its commit is ambiguous, `step` decides the outcome. */
  *publishIn(txn: SessionTxn): Steps<void> {
    const record = yield* this.#read(txn);
    yield* wait(
      writeSteps(txn, this.#key, { ...record, count: record.count + 1, isPublished: true }),
    );
  }

  /** Discards what has not been published. If that fails, the garbage sweeper repeats it. */
  *end(): Steps<void> {
    try {
      yield* wait(discardLoad(this.#ports.kv, this.#key).catch(ignoreKvError));
    } finally {
      this.#unlock();
    }
  }

  /** Runs and commits a transaction, and retries it even after an ambiguous commit. */
  inTransaction<T>(work: (txn: SessionTxn) => Steps<T>): Steps<T> {
    const { kv, signal } = this.#ports;
    return retrying(this.#ports, () =>
      committing(kv.begin({ txnMaxBytes: Infinity, signal }), work),
    );
  }

  *#read(txn: SessionTxn): Steps<StepRecord> {
    const record = yield* wait(readSteps(txn, this.#key));
    // The sweeper has taken this node for dead.
    if (record === undefined) throw new CopyOutdated();
    return record;
  }
}

function* committing<T>(txn: SessionTxn, work: (txn: SessionTxn) => Steps<T>): Steps<T> {
  try {
    const result = yield* work(txn);
    yield* wait(txn.commit());
    return result;
  } finally {
    txn.rollback();
  }
}

/**
 * Raises `nextIndexId` in the committed descriptors. Only schema changes use that field, and they read it within their
 * transaction. So the version stays, and writers do not notice.
 */
function* reserveIds(txn: SessionTxn, plan: CopyPlan, catalog: DatabaseKeys): Steps<LoadedIndex[]> {
  const wanted = plan.wantedIds.filter(({ count }) => count > 0);
  const keys = wanted.map(({ tableId }) => catalog.descriptor(tableId));
  const values = yield* wait(txn.getMany(keys, undefined));
  const indexes: LoadedIndex[] = [];
  for (const [at, { tableId, count, hasTemporary }] of wanted.entries()) {
    const table = values[at] && decodeDescriptor(values[at]);
    if (table?.kind !== 'table') throw new CopyOutdated();
    const first = table.nextIndexId;
    const reserved = encodeDescriptor({ ...table, nextIndexId: first + count });
    yield* wait(txn.put(must(keys[at]), reserved, undefined));
    for (let i = 0; i < count; i++)
      indexes.push({ tableId, indexId: first + i, isTemporary: hasTemporary && i === count - 1 });
  }
  return indexes;
}
