/** A SQL session that a node keeps open for this page. It is closed with the page, so that no locks are left behind. */
import type { InSession, QueryDone, SessionRequest, SqlProblem } from '../../api.ts';
import { Refusal, post, postAndForget } from './requests.ts';

const GONE = 410;

export interface Login extends Omit<SessionRequest, 'node'> {
  /** Receives the role of each session that opens. */
  readonly onRole?: (role: string) => void;
}

/** The bootstrap superuser and the first database, under the names that all reports use. */
export const DEFAULT_NAME = 'postgres';

export class LoginRefusal extends Refusal {
  readonly problem: SqlProblem;

  constructor(problem: SqlProblem) {
    super(`Cannot log in: ${problem.message}`);
    this.problem = problem;
  }

  /** False if another login would not help, for example while the node has no quorum. */
  get needsOtherLogin(): boolean {
    return /^(?:28|3D|42|55)/.test(this.problem.code);
  }
}

export class SqlSession {
  readonly id: InSession;
  transaction: QueryDone['transaction'] = 'idle';

  static async open({ onRole, ...request }: Login & SessionRequest): Promise<SqlSession> {
    const answer = await post('/console/api/session', request);
    if ('error' in answer) throw new LoginRefusal(answer.error);
    onRole?.(answer.role);
    return new SqlSession(answer);
  }

  private constructor(answer: InSession) {
    this.id = { session: answer.session };
    addEventListener('pagehide', this.close);
  }

  /** Runs SQL and waits for it to finish. A SQL error is returned in the result instead of thrown. */
  async query(sql: string): Promise<QueryDone> {
    let answer = await post('/console/api/session/query', { ...this.id, sql });
    while (answer.state === 'running') answer = await post('/console/api/session/wait', this.id);
    this.transaction = answer.transaction;
    return answer;
  }

  async isAlive(): Promise<boolean> {
    try {
      await this.query('');
      return true;
    } catch (error) {
      if (isGone(error)) return false;
      throw error;
    }
  }

  keep(): void {
    postAndForget('/console/api/session/keep', this.id);
  }

  cancel(): void {
    postAndForget('/console/api/session/cancel', this.id);
  }

  readonly close = (): void => {
    removeEventListener('pagehide', this.close);
    postAndForget('/console/api/session/close', this.id);
  };
}

export function isGone(error: unknown): boolean {
  return error instanceof Refusal && error.status === GONE;
}
