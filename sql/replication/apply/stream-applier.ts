/**
 * Applies a publisher's stream exactly once (SUB-1). Each local transaction reads the subscription's position, applies
 * whole source transactions at or above it, and writes the new position. The publisher is told after the commit.
 *
 * A batch that fails is split in halves until one source transaction remains. All earlier ones are then committed.
 */
import { must } from '../../../base/assert.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { parseStatements } from '../../parser/parse.ts';
import { quoteAlways } from '../../parser/print/print.ts';
import type { RowChange, SourceChange, SourceRelation, Truncation } from './source-messages.ts';
import type { SourceStream, SourceTransaction } from './source-stream.ts';
import { formatLsn } from '../../catalog/replication/lsn.ts';
import type { SubscribedTable } from '../../catalog/replication/subscription-rows.ts';
import type { SubscriptionRun } from '../subscriptions/worker-api.ts';
import { SubscriptionStopped } from '../subscriptions/worker-api.ts';
import { CollectingSink } from '../../session/routines/nested-statements.ts';
import { StatementRunner } from '../../session/statements/statement-runner.ts';
import type { TransactionBlock } from '../../session/transaction/transaction-block.ts';
import { ApplyHints, ChangeApplier } from './change-applier.ts';
import { SubscribedTargets } from './subscribed-targets.ts';
import type { WorkerSession } from './worker-session.ts';
import { isPermanent, isRepeatable } from './worker-session.ts';
import { NO_PARAMETERS } from '../../session/run/bound-parameters.ts';

/** Deletes that find no row are logged at most this often. */
const WARN_AGAIN_MS = 60_000;

/** Ends a stream after a large transaction has failed. It is not in memory, so the publisher must send it again. */
export class StreamMustRestart extends Error {
  override readonly name = 'StreamMustRestart';
}

export class StreamApplier {
  readonly #session: WorkerSession;
  readonly #run: SubscriptionRun;
  readonly #targets: SubscribedTargets;
  readonly #hints = new ApplyHints();
  /** The commit record of the transaction that has last failed with a permanent error. */
  #suspectLsn: bigint | undefined;
  /** The commit record of the large transaction that has last had a serialization conflict. */
  #contendedLsn: bigint | undefined;
  #warnedMs = -Infinity;

  constructor(session: WorkerSession, run: SubscriptionRun, tables: readonly SubscribedTable[]) {
    this.#session = session;
    this.#run = run;
    this.#targets = new SubscribedTargets(session, tables);
  }

  /** Returns when the stream has reached `stopLsn`. */
  async follow(stream: SourceStream): Promise<void> {
    for (let batch = await stream.next(); batch !== undefined; batch = await stream.next()) {
      if (batch.kind === 'large') await this.#applyLarge(stream, batch.transaction);
      else await this.#applyComplete(stream, batch.transactions, batch.position);
    }
  }

  async #applyComplete(
    stream: SourceStream,
    transactions: readonly SourceTransaction[],
    position: bigint,
  ): Promise<void> {
    try {
      // Rows are locked only after a conflict, because a subscribed table seldom has other writers.
      await this.#session.transaction((block, attempts) => {
        // A local slot may be able to send the changes if their transactions commit separately.
        if (transactions.length > 1) block.onUnsentChanges = undefined;
        return this.#advancing(
          block,
          () => position,
          (applied) => {
            const fresh = transactions.filter(({ commitLsn }) => commitLsn >= applied);
            if (fresh.length < transactions.length)
              reached('subscription: an ambiguous commit had taken effect');
            return this.#apply(
              fresh.flatMap(({ changes }) => changes),
              attempts > 0,
            );
          },
        );
      });
    } catch (error) {
      const [first] = transactions;
      if (first === undefined || !isPermanent(error)) throw error;
      if (transactions.length === 1) this.#stopIfConfirmed(error, first);
      else {
        const half = transactions.slice(0, transactions.length >> 1);
        await this.#applyComplete(stream, half, must(half.at(-1)?.endLsn));
      }
      return this.#applyComplete(stream, transactions.slice(transactions.length >> 1), position);
    }
    await this.#acknowledge(stream, position);
  }

  async #applyLarge(stream: SourceStream, transaction: SourceTransaction): Promise<void> {
    const { commitLsn } = transaction;
    const position = (): bigint => must(transaction.endLsn);
    try {
      await this.#session.once((block) =>
        this.#advancing(block, position, (applied) =>
          this.#applySegments(stream, transaction, commitLsn >= applied),
        ),
      );
    } catch (error) {
      if (isPermanent(error)) this.#stopIfConfirmed(error, transaction);
      else if (isRepeatable(error) && this.#contendedLsn !== commitLsn)
        this.#contendedLsn = commitLsn;
      else throw error;
      throw new StreamMustRestart();
    }
    reached('subscription: a large transaction was applied in segments');
    await this.#acknowledge(stream, position());
  }

  *#applySegments(
    stream: SourceStream,
    transaction: SourceTransaction,
    isFresh: boolean,
  ): Steps<number> {
    let missingRows = 0;
    do {
      const changes = yield* wait(stream.nextSegment(transaction));
      if (isFresh)
        missingRows += yield* this.#apply(changes, this.#contendedLsn === transaction.commitLsn);
    } while (transaction.endLsn === undefined);
    return missingRows;
  }

  /** Runs `apply` between reading and writing the position. `apply` returns the number of deletes without a row. */
  *#advancing(
    { txn }: TransactionBlock,
    position: () => bigint,
    apply: (applied: bigint) => Steps<number>,
  ): Steps<void> {
    const { rows, token } = this.#run;
    const progress = yield* rows.readAsWorker(txn, token);
    const missingRows = yield* apply(progress.appliedLsn);
    if (position() <= progress.appliedLsn || isBroken('SUB-1')) return;
    const deletesMissing = (progress.deletesMissing ?? 0) + missingRows;
    yield* rows.writeProgress(txn, { ...progress, appliedLsn: position(), deletesMissing });
    const nowMs = this.#session.ctx.shared.env.clock.monotonicMs();
    if (missingRows === 0 || nowMs - this.#warnedMs < WARN_AGAIN_MS) return;
    this.#warnedMs = nowMs;
    this.#run.warn(
      { table: this.#hints.missingIn, deletesMissing },
      'subscription: a row to delete did not exist',
    );
  }

  async #acknowledge(stream: SourceStream, appliedLsn: bigint): Promise<void> {
    if (isBroken('SUB-1')) {
      const { rows, token } = this.#run;
      await this.#session.transaction(function* ({ txn }) {
        const progress = yield* rows.readAsWorker(txn, token);
        yield* rows.writeProgress(txn, { ...progress, appliedLsn });
      });
    }
    stream.acknowledge(appliedLsn);
  }

  /** The first failure of a transaction may come from an outdated descriptor. The second stops the subscription. */
  #stopIfConfirmed(error: SqlError, { commitLsn }: SourceTransaction): void {
    if (this.#suspectLsn === commitLsn) {
      const message = `could not apply the transaction at ${formatLsn(commitLsn)}: ${error.message}`;
      throw new SubscriptionStopped(error.with({ message }), commitLsn);
    }
    this.#suspectLsn = commitLsn;
    this.#session.forgetDescriptors();
  }

  /** Returns the number of deletes without a row. */
  *#apply(changes: readonly SourceChange[], locksRows: boolean): Steps<number> {
    let missingRows = 0;
    for (const run of seriesOf(changes)) {
      const [first] = run;
      if (first?.kind === 'truncate') yield* this.#truncate(first);
      else {
        const applier = new ChangeApplier(this.#session.ctx, this.#targets, this.#hints, locksRows);
        yield* applier.apply(run as RowChange[]);
        missingRows += applier.missingRows;
      }
    }
    return missingRows;
  }

  /** The truncate does not cascade. The publisher lists every published table that it has emptied. */
  *#truncate({ relations, commitLsn, restartsIdentity }: Truncation): Steps<void> {
    const { ctx } = this.#session;
    const names: string[] = [];
    for (const relation of relations) {
      const table = yield* this.#targets.tableOf(relation);
      if (!this.#targets.receives(table, commitLsn)) continue;
      names.push(`${isPartitioned(table) ? '' : 'ONLY '}${quoteAlways(table.schema, table.name)}`);
    }
    if (names.length === 0) return;
    const text = `TRUNCATE ${names.join(', ')}${restartsIdentity ? ' RESTART IDENTITY' : ''}`;
    const job = { text, parsed: must(parseStatements(text)[0]), parameters: NO_PARAMETERS };
    const mode = {
      sink: new CollectingSink(ctx),
      maxRows: 0,
      isLast: false,
      isAlone: false,
    };
    yield* new StatementRunner(ctx).run(job, mode);
  }
}

/**
 * Splits the changes at each truncation, and where the publisher has described a table again. PostgreSQL also does that
 * after ANALYZE. Each description has its own `RowSearch`, which must see the rows that earlier changes have written.
 */
function seriesOf(changes: readonly SourceChange[]): SourceChange[][] {
  const series: SourceChange[][] = [];
  const relations = new Set<SourceRelation>();
  const names = new Set<string>();
  let open: SourceChange[] | undefined;
  for (const change of changes) {
    if (change.kind === 'truncate') {
      series.push([change]);
      open = undefined;
      continue;
    }
    const { relation } = change;
    if (!relations.has(relation)) {
      const name = `${relation.schema}\0${relation.name}`;
      if (names.has(name)) open = undefined;
      names.add(name);
      relations.add(relation);
    }
    if (open === undefined) series.push((open = []));
    open.push(change);
  }
  return series;
}
