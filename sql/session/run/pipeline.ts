/**
 * Batches pipelined single-row statements: autocommit statements that a client has sent without waiting for the
 * responses. They go to their leader together, which applies writes in order (TXN-15) and serves reads at a single
 * point in time.
 *
 * A statement that cannot run in the batch takes the general path when its turn comes, and the statements after it are
 * batched again. The client sees no difference other than latency.
 */
import { assert } from '../../../base/assert.ts';
import type { Row } from '../../types/datum.ts';
import type { BoundStatement, PipelineSink, ResultSink } from '../session-api.ts';
import type { ResultColumn } from '../../types/result-column.ts';

/** The result of a batched statement. `undefined` means that it did not run and had no effect. */
export type PipelineOutcome =
  | {
      readonly tag: string;
      readonly row?: Row | undefined;
      readonly columns?: readonly ResultColumn[] | undefined;
    }
  | { readonly error: unknown }
  | undefined;

export interface PipelinePorts {
  /** Runs the statements as one batch. If one does not complete, no later one does. Never rejects. */
  runBatched(statements: readonly BoundStatement[]): Promise<readonly PipelineOutcome[]>;
  /** Runs one statement on the general path, from its Bind to its Sync. */
  runSingle(statement: BoundStatement, sink: ResultSink): Promise<void>;
}

export async function runPipeline(
  ports: PipelinePorts,
  statements: readonly BoundStatement[],
  sink: PipelineSink,
): Promise<void> {
  const outcomes = new Array<PipelineOutcome>(statements.length).fill(undefined);
  await runPending(ports, statements, outcomes, 0);
  for (const [index, statement] of statements.entries()) {
    const results = sink.begin(index);
    const outcome = outcomes[index];
    let error: unknown;
    if (outcome === undefined) {
      error = await failureOf(ports.runSingle(statement, results));
    } else if ('tag' in outcome) {
      if (outcome.columns !== undefined) results.columns(outcome.columns);
      if (outcome.row !== undefined) await results.row(outcome.row);
      results.complete(outcome.tag);
    } else {
      error = outcome.error;
    }
    if (!sink.end(error)) return;
    if (outcome === undefined) await runPending(ports, statements, outcomes, index + 1);
  }
}

/**
 * Batches the statements from `start` on, and stores their outcomes. Stops before the first statement that already has
 * an outcome, which is an error from an earlier batch.
 */
async function runPending(
  ports: PipelinePorts,
  statements: readonly BoundStatement[],
  outcomes: PipelineOutcome[],
  start: number,
): Promise<void> {
  const known = outcomes.findIndex((outcome, i) => i >= start && outcome !== undefined);
  const end = known < 0 ? statements.length : known;
  if (end === start) return;
  const found = await runBatch(ports, statements.slice(start, end));
  outcomes.splice(start, found.length, ...found);
}

async function runBatch(
  ports: PipelinePorts,
  statements: readonly BoundStatement[],
): Promise<readonly PipelineOutcome[]> {
  const outcomes = await ports.runBatched(statements);
  assert(
    outcomes.length <= statements.length,
    'the pipeline received more outcomes than it has statements',
  );
  const missed = outcomes.indexOf(undefined);
  const isInOrder = missed < 0 || outcomes.slice(missed).every((each) => !isDone(each));
  assert(isInOrder, 'pipelined statements finished out of order');
  return outcomes;
}

function isDone(outcome: PipelineOutcome): boolean {
  return outcome !== undefined && 'tag' in outcome;
}

function failureOf(running: Promise<void>): Promise<unknown> {
  return running.then(
    () => undefined,
    (error: unknown) => error ?? new Error('a pipelined statement failed without an error'),
  );
}
