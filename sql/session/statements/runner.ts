/** What the handler of a statement can use to run or describe another statement. */
import type { Job, RunMode } from '../run/job.ts';
import type { PlannedRunner } from '../run/planned-runner.ts';
import type { PreparedDescription } from '../session-api.ts';
import type { PreparedStatement } from '../run/prepared-statement.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { Steps } from '../../../base/steps.ts';

export interface Runner {
  readonly ctx: SessionContext;
  readonly planned: PlannedRunner;
  /** Returns the command tag, or undefined if the portal was suspended at its row limit. */
  run(job: Job, mode: RunMode): Steps<string | undefined>;
  /** Determines a statement's parameter types and result columns, planning it if necessary. */
  describe(prepared: PreparedStatement): Steps<PreparedDescription>;
}
