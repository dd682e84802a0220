/**
 * The transactions of an online schema change, apart from the one that publishes it. SCHEMA-1: each of them reads the
 * step record (load-records.ts), and each step changes it. So a step commits at most once, and a commit whose outcome
 * was unknown cannot take effect after a later step, or after the load has been discarded.
 */
import { sha256 } from '../../../functions/crypto/digests.ts';
import { must } from '../../../../base/assert.ts';
import type { SessionTxn } from '../../../../base/kv/kv-txn.ts';
import { ignoreKvError } from '../../../../base/kv/kv-errors.ts';
import { protectIn } from '../../../../base/kv/protection-rows.ts';
import type { Key } from '../../../../base/span.ts';
import { run, wait, type Steps } from '../../../../base/steps.ts';
import type { DatabaseKeys } from '../../../catalog/store/catalog-keys.ts';
import { decodeDescriptor, encodeDescriptor } from '../../../catalog/store/descriptor-codec.ts';
import type { RepeatedIds } from '../../../ddl/repeated-ids.ts';
import type { Checkpoint, CopyPorts } from '../../../exec/online/copy-ports.ts';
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
import { findAbandonedLoad, moveLoad, moveSequenceStates } from './load-takeover.ts';

/** Thrown if the copies cannot be used any more, for example after another schema change. */
export class CopyOutdated extends Error {
  override readonly name = 'CopyOutdated';
}

type StepPorts = Pick<CopyPorts, 'kv' | 'scheduler' | 'signal' | 'dependsOnSession'>;

export class CopySteps {
  readonly #ports: StepPorts;
  readonly #key: Key;
  readonly #unlock: () => void;
  readonly #statement: string;
  /** The step record as of the last step. Undefined until the load has begun or has been taken over. */
  #record: StepRecord | undefined;

  /**
   * `key` is that of the load record. `statement` is JSON data that is equal for statements that may continue each
   * other's work. The caller must call `end`.
   */
  constructor(ports: StepPorts, key: Key, statement: unknown) {
    this.#ports = ports;
    this.#statement = digestOf(statement);
    this.#key = key;
    this.#unlock = keepLoadLocked(ports.kv, ports, key);
  }

  get protectionOwner(): string {
    return protectionOwnerOfLoad(this.#key);
  }

  get checkpoint(): Checkpoint | undefined {
    return this.#record?.checkpoint;
  }

  /** Takes over an abandoned load of the same statement, if there is one, and passes its object ids to `ids`. */
  *takeOver(ids: RepeatedIds): Steps<void> {
    const from = yield* this.inTransaction((txn) => findAbandonedLoad(txn, this.#statement));
    if (from === undefined) return;
    this.#record = yield* this.inTransaction((txn) => wait(moveLoad(txn, from, this.#key)));
    if (this.#record !== undefined) ids.adopt(this.#record.origin.objectIds);
  }

  /**
   * Reserves the index ids, records the load, and protects the history from now on. Returns the load's indexes. A load
   * that was taken over must have begun with an equal `schema`, which is JSON data.
   */
  *begin(
    plan: CopyPlan,
    catalog: DatabaseKeys,
    ids: RepeatedIds,
    schema: unknown,
  ): Steps<readonly LoadedIndex[]> {
    const [key, owner, taken] = [this.#key, this.protectionOwner, this.#record];
    const origin = {
      statement: this.#statement,
      schema: digestOf(schema),
      objectIds: ids.objectIds,
    };
    if (taken !== undefined && taken.origin.schema !== origin.schema) throw new CopyOutdated();
    const sequenceKeys = ids.stateIds.map((id) => catalog.sequence(id));
    const count = (taken?.count ?? 0) + 1;
    const record = { count, isPublished: false, sequenceKeys, origin, checkpoint: this.checkpoint };
    this.#record = record;
    return yield* this.inTransaction(function* (txn): Steps<readonly LoadedIndex[]> {
      let indexes = yield* wait(readLoad(txn, key));
      if ((yield* wait(readSteps(txn, key)))?.count === count) return must(indexes);
      if (taken === undefined) {
        indexes = [...(yield* reserveIds(txn, plan, catalog)), ...plan.clonedIndexes];
        yield* wait(writeLoad(txn, key, indexes));
        yield* wait(protectIn(txn, owner));
      } else yield* wait(moveSequenceStates(txn, taken.sequenceKeys, sequenceKeys));
      if (indexes === undefined) throw new CopyOutdated();
      yield* wait(writeSteps(txn, key, record));
      return indexes;
    });
  }

  /** Throws `CopyOutdated` if the load has been discarded or taken over. */
  *requireLoad(): Steps<void> {
    yield* this.inTransaction((txn) => this.#read(txn));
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

  /**
   * Commits `work` exactly once, with the checkpoint that is valid after it. Returns the record that this step has
   * written.
   */
  *step(
    checkpoint: Checkpoint | undefined,
    work?: (txn: SessionTxn) => Steps<void>,
  ): Steps<StepRecord> {
    const record = yield* this.inTransaction((txn) => this.#tryStep(txn, checkpoint, work));
    this.#record = record;
    return record;
  }

  *#tryStep(
    txn: SessionTxn,
    checkpoint: Checkpoint | undefined,
    work: ((txn: SessionTxn) => Steps<void>) | undefined,
  ): Steps<StepRecord> {
    const record = yield* this.#read(txn);
    // An earlier try has committed.
    if (record.count > must(this.#record).count) return record;
    if (work !== undefined) yield* work(txn);
    const next = {
      ...record,
      count: record.count + 1,
      checkpoint: record.isPublished || this.#ports.dependsOnSession() ? undefined : checkpoint,
    };
    yield* wait(writeSteps(txn, this.#key, next));
    return next;
  }

  /** Makes the statement's own transaction the next step. If its commit is ambiguous, `step` decides the outcome. */
  *publishIn(txn: SessionTxn): Steps<void> {
    const record = yield* this.#read(txn);
    yield* wait(
      writeSteps(txn, this.#key, {
        ...record,
        count: record.count + 1,
        isPublished: true,
        checkpoint: undefined,
      }),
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

  /** Runs and commits a transaction, and retries it even after an ambiguous commit. It fetches no large values. */
  inTransaction<T>(work: (txn: SessionTxn) => Steps<T>): Steps<T> {
    const { kv, signal } = this.#ports;
    return retrying(this.#ports, () =>
      committing(kv.begin({ txnMaxBytes: Infinity, signal, largeColumns: [] }), work),
    );
  }

  *#read(txn: SessionTxn): Steps<StepRecord> {
    const record = yield* wait(readSteps(txn, this.#key));
    // The sweeper or another statement has taken this node for dead.
    if (record === undefined) throw new CopyOutdated();
    return record;
  }
}

function digestOf(data: unknown): string {
  return sha256(Buffer.from(JSON.stringify(data))).toString('base64');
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
  const keys = wanted.map(({ oid }) => catalog.descriptor(oid));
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
