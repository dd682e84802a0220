/** Suspends an evaluation while a worker process computes one of its calls, or to let other sessions run. */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { EvaluationRecord } from '../../exec/evaluation-wait.ts';
import { OffloadWait, evaluationRecord } from '../../exec/evaluation-wait.ts';
import type { CallTarget, EvalContext, Offloader } from '../../functions/eval-context.ts';
import type { CallRunner } from '../../functions/offloaded-call.ts';
import { callSettingsOf } from '../../functions/offloaded-call.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { areIdentical } from '../../types/identity.ts';
import { must } from '../../../base/assert.ts';
import type { ExecPorts } from '../../exec/operator.ts';
import { NOTABLE_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { sessionWait } from '../../../base/waits.ts';
import { cancellationOf } from '../../../base/cancellation.ts';

type OffloadPorts = Pick<ExecPorts, 'signal' | 'pause' | 'slice'>;

/**
 * Time after which an evaluation yields. Operators normally yield much earlier, unless their rows have suddenly become
 * expensive.
 */
const OVERDUE_MS = 10;

export class SessionOffloader implements Offloader {
  readonly #runner: CallRunner;
  readonly #session: OffloadPorts;
  #checkedSteps = stepsDone();

  constructor(runner: CallRunner, session: OffloadPorts) {
    this.#runner = runner;
    this.#session = session;
  }

  yieldIfDue(): void {
    if (stepsDone() - this.#checkedSteps < NOTABLE_STEPS.value) return;
    const record = evaluationRecord();
    if (record?.hasYielded === true) return;
    if ((this.#session.slice?.spentMs() ?? 0) >= OVERDUE_MS) {
      throw new OffloadWait(() => this.#yield(must(record)));
    }
    this.#checkedSteps = stepsDone();
  }

  *#yield(record: EvaluationRecord): Steps<void> {
    record.hasYielded = true;
    yield* wait(this.#session.pause());
    this.#session.signal.throwIfAborted();
  }

  hasOffloaded(target: CallTarget): boolean {
    return evaluationRecord()?.offloaded?.has(target) === true;
  }

  call(target: CallTarget, args: Row, ctx: EvalContext): Datum | undefined {
    const record = evaluationRecord();
    const known = record?.offloaded?.get(target);
    if (known === undefined) {
      throw new OffloadWait(() => this.#run(must(record), target, args, ctx));
    }
    // Volatile arguments differ each time the expression is evaluated again, so the worker's result would never match.
    // Do not offload the call a second time.
    if (!areIdentical(known.args, args)) return undefined;
    const { outcome } = known;
    if (outcome.kind === 'error') {
      throw new SqlError(outcome.sqlState, outcome.message, outcome.fields);
    }
    return outcome.kind === 'value' ? outcome.value : undefined;
  }

  *#run(record: EvaluationRecord, target: CallTarget, args: Row, ctx: EvalContext): Steps<void> {
    const call = { target, args, settings: callSettingsOf(ctx) };
    const { signal } = this.#session;
    const running = this.#runner.run(call, signal);
    const outcome = yield* wait(sessionWait(cancellationOf(signal), 'worker wait', running));
    (record.offloaded ??= new Map()).set(target, { args, outcome });
  }
}
