/** Runs and describes any statement, through its entry in the table of statements. */
import type { Steps } from '../../../base/steps.ts';
import { noParameter } from '../../parser/parse.ts';
import { PlannedRunner } from '../run/planned-runner.ts';
import type { PreparedStatement } from '../run/prepared-statement.ts';
import { hasTypeDefinition } from '../../types/sql-type.ts';
import type { PreparedDescription } from '../session-api.ts';
import type { SessionContext, SessionWith } from '../state/session-context.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import { explainOptions } from '../run/explain-options.ts';
import type { Job, RunMode } from '../run/job.ts';
import { statementKind } from './statement-kinds.ts';
import type { Runner } from './runner.ts';
import { wait } from '../../../base/steps.ts';
import { keepingTypes } from '../run/bound-parameters.ts';
import { NO_DESCRIPTION } from '../run/prepared-statement.ts';

export class StatementRunner implements Runner {
  readonly ctx: SessionContext;
  readonly planned: PlannedRunner;

  constructor(ctx: SessionContext) {
    this.ctx = ctx;
    this.planned = new PlannedRunner(ctx);
  }

  run(job: Job, mode: RunMode): Steps<string | undefined> {
    const running = this.start(job, mode);
    return typeof running === 'string' ? wait(running) : running;
  }

  /** Like `run`, but returns the command tag itself if the statement has finished. */
  start(job: Job, mode: RunMode): string | Steps<string | undefined> {
    const { statement, parameterCount } = job.parsed;
    if (
      parameterCount > 0 &&
      (job.prepared ?? job.variables) === undefined &&
      statement.kind !== 'prepare' &&
      !(
        statement.kind === 'explain' &&
        plannedOf(statement.statement) !== undefined &&
        job.parsed.asOf === undefined &&
        explainOptions(job.text, statement.options).isGeneric
      )
    ) {
      throw noParameter(job.text, job.parsed);
    }
    const { replay, run } = statementKind(statement.kind);
    if (replay !== 'repeated')
      this.ctx.recorder.forbidReplay(`it ran ${statement.kind.toUpperCase()}`);
    return run(this, statement, job, mode);
  }

  *describe(prepared: PreparedStatement): Steps<PreparedDescription> {
    const known = descriptionOf(this.ctx, prepared);
    if (known !== undefined) return known;
    const { generation } = this.ctx.shared.catalogCache;
    const statement = prepared.parsed?.statement;
    const describe = (): Steps<PreparedDescription> =>
      (statement && statementKind(statement.kind).describe?.(this, statement, prepared)) ??
      wait(NO_DESCRIPTION);
    const first = (prepared.description ?? NO_DESCRIPTION).parameterTypes;
    const { parameterTypes, columns } = yield* keepingTypes(prepared, first, describe);
    const description = {
      parameterTypes,
      // Keep the columns that the client was first told, even if they have changed since.
      columns: prepared.description?.columns ?? columns,
      madeAt: parameterTypes.some(hasTypeDefinition) ? generation : undefined,
    };
    // The description of FETCH is not cached, because it depends on which cursor has that name at the time.
    if (statement?.kind !== 'fetch') prepared.description = description;
    return description;
  }
}

/**
 * Returns the cached description, or undefined if the statement must be described. A description can go stale, for
 * example when the enum type of a parameter gets new labels.
 */
export function descriptionOf(
  { block, shared }: SessionWith<'block' | 'shared.catalogCache'>,
  { description }: PreparedStatement,
): PreparedDescription | undefined {
  if (description?.madeAt === undefined) return description;
  const isNewest = description.madeAt === shared.catalogCache.generation;
  return isNewest && block?.catalog.isPrivate !== true ? description : undefined;
}
