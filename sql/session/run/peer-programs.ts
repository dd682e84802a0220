/**
 * Runs the row programs (row-program.ts) that gateways send to this node as the leader of their range. A program
 * carries only its plan key, which is looked up in this node's plan cache, and runs without a session.
 *
 * A program whose plan is not cached is refused, and planned in the background for next time. A program is also refused
 * if its plan is for another version of the table, or if it needs session state other than the clock.
 */
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { run } from '../../../base/steps.ts';
import { CheckedWrites } from '../../../base/kv/checked-writes.ts';
import type { KvTxn, LockOptions, ProgramRunner, TableFence } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { newestAnywhere } from '../../catalog/store/catalog-reads.ts';
import { PeerKeyPrograms } from '../../coord/keys/key-program.ts';
import { isKeyProgram } from '../../coord/keys/program-codec.ts';
import { SqlError, internalError } from '../../errors/sql-error.ts';
import { ReceivedProgram, encodeResult, runProgram } from './row-program.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import {
  NO_SESSION,
  leaderContext,
  programContext,
  relatedWithoutSession,
} from '../evaluation/no-session.ts';
import type { ProgramClock } from '../evaluation/no-session.ts';
import { sourceOfKey } from './plan-cache.ts';
import { PlannedRunner } from './planned-runner.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import { contextWithPath, programTriggers } from './program-triggers.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { EvalContext } from '../../functions/eval-context.ts';

/** Limits on concurrent background planning, and on how many plan keys are remembered as unplannable. */
const PLANNING_MAX = 8;
const UNPLANNABLE_MAX = 1024;
const WORK_MEM_BYTES = 1 << 20;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 0 };

export class PeerPrograms {
  readonly #shared: Pick<
    SharedState,
    'callRunner' | 'databases' | 'kv' | 'scanCounts' | 'statements'
  >;
  readonly #evalContext: EvalContext;
  readonly #related = relatedWithoutSession((oid, scans) =>
    this.#shared.scanCounts.add(oid, scans),
  );
  readonly #planning = new Set<string>();
  /** Plan keys that could not be planned, each with the table version that it was sent for. */
  readonly #unplannable = new LruCache<string, TableFence>(UNPLANNABLE_MAX);
  readonly #signal = new AbortController().signal;
  readonly #keyPrograms = new PeerKeyPrograms({
    cached: (id) => this.#shared.databases.cachedStateWith(id)?.catalogCache.byId(id),
    load: async (id) => {
      const found = await run(newestAnywhere(this.#shared.kv, id, this.#signal));
      if (found) this.#shared.databases.stateOf(found.database).catalogCache.put(found.descriptor);
    },
  });

  constructor(
    shared: Pick<SharedState, 'callRunner' | 'databases' | 'kv' | 'scanCounts' | 'statements'>,
  ) {
    this.#shared = shared;
    this.#evalContext = shared.callRunner === undefined ? NO_SESSION : leaderContext();
  }

  /** Implements `ProgramRunner`. Returns false if the program was refused or did not change its row. */
  run(bytes: Uint8Array, txn: KvTxn): ReturnType<ProgramRunner> {
    if (isKeyProgram(bytes)) return this.#keyPrograms.run(bytes, txn);
    const writes = CheckedWrites.decode(bytes);
    if (writes !== undefined) return writes.run(txn);
    const received = new ReceivedProgram(bytes);
    const { planKey, table } = received;
    const shared = this.#shared.databases.cachedStateWith(table.tableId);
    const plan = shared?.plans.get(planKey)?.plan;
    if (shared === undefined || plan === undefined) {
      this.#plan(planKey, table);
      return false;
    }
    const program = plan.rowWrite;
    if (program?.kind !== 'program' || !isSame(program.table, table)) return false;
    const done = runProgram(program, () => {
      const parameters = received.parameters(plan.parameterTypes);
      const clock = received.clock();
      return {
        signal: this.#signal,
        workMemBytes: WORK_MEM_BYTES,
        pause: () => Promise.resolve(),
        parameters,
        evalContext: this.#contextWith(clock),
        kv: this.#shared.kv,
        txn,
        openSystemRows: () => {
          throw internalError('a row program tried to read a system table');
        },
        lock: LOCK,
        isInBlock: false,
        isOneOfMany: false,
        related: this.#related,
        rowTriggers:
          program.firesTriggers && clock ? programTriggers(shared, planKey, clock) : undefined,
      };
    });
    return thenMaybe(
      done,
      (row) => row !== undefined && (plan.columns === undefined || encodeResult(row)),
    );
  }

  #contextWith(clock: ProgramClock | undefined): EvalContext {
    return clock === undefined
      ? this.#evalContext
      : programContext(clock, this.#evalContext.offloader);
  }

  #plan(planKey: string, table: TableFence): void {
    const isBusy = this.#planning.size >= PLANNING_MAX || this.#planning.has(planKey);
    const failed = this.#unplannable.get(planKey);
    if (isBusy || (failed !== undefined && isSame(failed, table))) return;
    this.#planning.add(planKey);
    void this.#tryPlan(planKey, table)
      .catch((error: unknown) => {
        if (!(error instanceof SqlError)) throw error;
        return false;
      })
      .then((isPlannable) => {
        if (!isPlannable) this.#unplannable.set(planKey, table);
      })
      .catch((error: unknown) => {
        // A `KvError` is not remembered, so the next program with this key triggers planning again.
        if (!(error instanceof KvError)) throw error;
      })
      .finally(() => this.#planning.delete(planKey));
  }

  /**
   * Plans the statement behind a plan key. Returns false if it can never be planned here. Even after success the plan
   * may already be gone, if the cached descriptors of its tables were invalidated.
   */
  async #tryPlan(planKey: string, { tableId }: TableFence): Promise<boolean> {
    const source = sourceOfKey(planKey);
    const shared = await this.#shared.databases.findStateWith(tableId, this.#signal);
    if (source === undefined || shared === undefined) return false;
    const ctx = contextWithPath(shared, source.searchPath);
    const [parsed] = this.#shared.statements.parse(source.text);
    const statement = parsed === undefined ? undefined : plannedOf(parsed.statement);
    if (statement === undefined) return false;
    const { text, declaredTypes } = source;
    await run(new PlannedRunner(ctx).plan({ text, declaredTypes }, statement));
    return true;
  }
}

function isSame(one: TableFence, other: TableFence): boolean {
  return one.tableId === other.tableId && one.version === other.version;
}
